# frozen_string_literal: true

module Muster
  class Spool
    # Sends spooled lines. If a request is refused as a whole, it finds the lines that are to blame.
    # @api private
    class Sender
      # No firewall objects to this line, and muster web refuses it without asking a broker.
      HARMLESS_LINE = '{"kind":"","idempotency_key":"probe","args":null}'
      INVALID_OR_TOO_LARGE = [400, 413].freeze

      # The first failure that any other job would get too.
      def self.general_failure(answers)
        answers.grep(HTTP::Failure).find(&:concerns_all_jobs?)
      end

      def initialize(config, http, outbox)
        @config = config
        @http = http
        @outbox = outbox
      end

      # Returns an answer for each line. A job that cannot start in time is stored as expired.
      def call(lines)
        Expiry.retry_refused(lines, send_to_any_url(lines)) do |late|
          send_to_any_url(late.map { |line| Line.expired_json(line) })
        end
      end

      private

      def send_to_any_url(lines)
        answers = nil
        @http.urls.size.times do
          @failovers = @http.failovers
          answers = send_to_one_url(lines)
          has_failed = Sender.general_failure(answers)
          @http.failovers = has_failed ? @failovers + 1 : @failovers
          break unless has_failed
        end
        answers
      end

      def send_to_one_url(lines)
        answers = post(lines)
        failure = answers.first
        return answers unless failure.is_a?(HTTP::Failure)

        if failure.from_proxy? && failure.held?
          # A single line is sent again too, since the proxy may just have recovered.
          return send_halves(lines) if lets_other_jobs_through?

          failure.held = false
        elsif lines.size > 1 && INVALID_OR_TOO_LARGE.include?(failure.status)
          return send_halves(lines)
        end
        answers
      end

      def lets_other_jobs_through?
        answers = post([HARMLESS_LINE])
        answers.grep(HTTP::Failure).any?(&:refused?)
      end

      def send_halves(lines)
        half_size = (lines.size + 1) / 2
        answers = []
        lines.each_slice(half_size) do |half|
          earlier_failure = Sender.general_failure(answers)
          answers += send_half(half, earlier_failure)
        end
        answers
      end

      def send_half(lines, earlier_failure)
        return [earlier_failure] * lines.size if earlier_failure
        return post(lines) if lines.one?

        send_to_one_url(lines)
      end

      def post(lines)
        @http.failovers = @failovers # a failed request has moved on to the next URL
        @outbox.post(lines, HTTP::SingleTry.new(@config.timeout), temporary: false)
      end
    end
  end
end
