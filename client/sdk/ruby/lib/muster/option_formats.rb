# frozen_string_literal: true

module Muster
  # Checks the options whose text has a fixed format, for OptionRules.
  # @api private
  module OptionFormats
    TIME = /\A(\d{4})-(\d\d)-(\d\d)[T ](\d\d):(\d\d)(?::(\d\d)(?:\.\d+)?)?(Z|[+-]\d\d:?\d\d)\z/i
    FORMATS = {
      at: [TIME, "a Time (1970 or later) or a string such as 2030-01-31T09:00:00Z"],
      unique_until: [/\A(started|ended)\z/, "'started' or 'ended'"],
      idempotency_until: [/\A(ended|deleted)\z/, "'ended' or 'deleted'"],
      run_if: [/\A(completed|ended|failed)\z/, "'completed', 'ended' or 'failed'"],
      backoff: [/\A(fixed|linear|exponential)(:[^:]{1,31}){1,2}\z/,
                "a policy such as fixed:30s or linear:5s:10m (shorter delay first)"],
      traceparent: [/\A(?!ff|.*[A-F])\h{2}-(?!0{32})\h{32}-(?!0{16})\h{16}-\h{2}\z/,
                    "00-TRACEID-PARENTID-FLAGS"]
    }.freeze

    class << self
      def check(name, value)
        format, example = FORMATS[name]
        return if format.nil? || value == "none"

        valid = value.match?(format)
        valid &&= possible_time?(value) if name == :at
        valid &&= possible_backoff?(value) if name == :backoff
        raise Error, "the #{name} option must be #{example}, got #{value.inspect}" unless valid
      end

      private

      def possible_time?(text)
        *fields, second, zone = TIME.match(text.upcase).captures
        time = Time.new(*fields.map(&:to_i), 0, zone.sub("Z", "+00:00"))
        time.day == fields[2].to_i && second.to_i <= 60 && time.to_i >= 0
      rescue ArgumentError
        false
      end

      def possible_backoff?(text)
        delays = text.split(":").drop(1).map { Options.to_ms_text(_1, :backoff).to_i }
        delays.last.between?(delays.first, OptionRules::RANGES[:delay].max)
      rescue Error
        false
      end
    end
  end
end
