# frozen_string_literal: true

require_relative "../packed_size"

module Muster
  class Client
    # Finds out early whether muster would refuse a job that waits for a commit or in the spool.
    # @api private
    module Checks
      LEAST_MAX_PAYLOAD = 1024
      ALWAYS_FITS = LEAST_MAX_PAYLOAD / 3 # bytes of JSON; msgpack takes 9 for a float such as 1.0
      INFO_LIFETIME = 10 # seconds
      INFO_TIMEOUT = 1 # seconds

      CachedLimit = Struct.new(:bytes, :expiry)

      # Checks a submission without sending it. Returns the SubmitError that it would get, or nil.
      def find_refusal(submission)
        @http.check_settings
        OptionRules.check(submission.options) if submission.options.any?
        check_size(submission) if submission.json.bytesize > ALWAYS_FITS
      rescue Error => e
        SubmitError.new(e, idempotency_key: submission.options[:idempotency_key])
      end

      # The broker's limit for args, or nil if muster web is away or without a broker.
      def max_payload
        cached = @cached_limit
        return cached.bytes if cached && !cached.expiry.over?

        limit = @outage.active? ? nil : fetch_max_payload
        @last_max_payload = limit if limit
        @cached_limit = CachedLimit.new(limit, HTTP::Deadline.new(INFO_LIFETIME))
        limit
      end

      private

      # A job that may be spooled does not wait for the limit, which the spool's thread keeps fresh.
      def check_size(submission)
        size = PackedSize.of(JSON.parse(submission.json))
        return if size <= LEAST_MAX_PAYLOAD

        may_spool = submission.spool && !Muster.in_handler? && spool
        limit = may_spool ? @last_max_payload : max_payload
        return unless limit && size > limit

        raise Error.new("#{submission.kind}: args (#{size} bytes) exceed the broker's " \
                        "max-payload limit of #{limit} bytes; " \
                        "store the data elsewhere and pass a reference to it", code: "too_big")
      end

      def fetch_max_payload
        deadline = HTTP::Deadline.new(INFO_TIMEOUT)
        info = @http.request("GET", "/v1/info", deadline) { |text| JSON.parse(text) }
        return unless info.is_a?(Hash)

        limit = info["max_payload"]
        limit if limit.is_a?(Integer)
      rescue HTTP::Failure
        nil
      end
    end
  end
end
