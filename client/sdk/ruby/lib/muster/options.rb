# frozen_string_literal: true

module Muster
  # Turns Ruby's values into the options of muster's JSON. Ranges, and which options go together,
  # are left to muster and to OptionRules.
  # @api private
  module Options
    TYPES = {
      name: %i[queue batch],
      names: %i[after],
      handler: %i[on_failure],
      key: %i[idempotency_key group_key unique_key],
      text: %i[backoff meta traceparent unique_until idempotency_until run_if],
      number: %i[priority max_attempts expect],
      flag: %i[ordered skip_parked keep_result discard_failed handle_cancelled after_commit],
      duration: %i[delay run_timeout expires_in stall total_timeout debounce debounce_max
                   retain_for],
      spool_mode: %i[spool],
      time: %i[at]
    }.flat_map { |type, names| names.product([type]) }.to_h.freeze

    CONVERTERS = TYPES.transform_values { :"to_#{_1}" }.freeze
    GROUPING = %i[group_key unique_key batch after].freeze
    # A schedule cannot have these options. It accepts all the others.
    SUBMIT_ONLY = %i[at idempotency_key idempotency_until traceparent ordered skip_parked unique_key
                     unique_until debounce debounce_max batch after run_if expect
                     keep_result].freeze
    NAME = %r{\A[A-Za-z0-9][\w.:/-]{0,127}\z}
    DURATION = /\A(?=\d)(?:(\d+)d)?(?:(\d+)h)?(?:(\d+)m)?(?:(\d+)s)?(?:(\d+)ms)?\z/
    UNITS = [86_400, 3600, 60, 1, 1/1000r].freeze
    HINTS = { retry: "use max_attempts, which also counts the first attempt",
              group: "use group_key", unique: "use unique_key", dead: "use discard_failed" }.freeze

    class << self
      # Returns the options that are set. Lambdas stay as they are.
      def normalize(options)
        options.compact.to_h do |option, value|
          may_be_lambda = option == :sql || key_option?(option)
          next [option, value] if may_be_lambda && value.respond_to?(:call)
          next [option, value] if option == :sql && value == false

          [option, send(converter_of(option), value, option)]
        end
      end

      def key_option?(option) = TYPES[option] == :key
      def any_set?(options, names) = names.any? { options[_1] && options[_1] != [] }

      # Whether the job must not overtake earlier ones.
      def follows?(job) = any_set?(job, %i[ordered debounce after])

      def to_name(value, what)
        return value.to_s if value.to_s.b.match?(NAME)

        raise_invalid(value, what,
                      "a string of up to 128 characters (letters, digits and ._:/-) that starts " \
                      "with a letter or digit")
      end

      # Takes seconds, an ActiveSupport::Duration, or text such as "1h30m".
      def to_seconds(value, what)
        return value.to_f if value.is_a?(Numeric) && (0...1e12).cover?(value.to_f)

        parts = DURATION.match(value.b) if value.is_a?(String)
        unless parts
          raise_invalid(value, what,
                        'a number of seconds or a string such as "1h30m" (whole numbers only)')
        end
        parts.captures.zip(UNITS).sum { |count, unit| count.to_i * unit }.to_f
      end

      def to_ms_text(value, what) = "#{(to_seconds(value, what) * 1000).round}ms"
      alias to_duration to_ms_text

      def to_text(value, what)
        raise_invalid(value, what, "a string") unless value in String | Symbol
        Values.check(value.to_s, what)
      end

      def to_key(value, what)
        return to_text(value.to_s, what) if (value in String | Symbol | Integer) && value != ""

        raise_invalid(value, what, "a string or an integer (such as a user ID)")
      end

      def to_time(value, what)
        return to_text(value, what) if value.is_a?(String)

        value = Time.at(value) if value.is_a?(Numeric)
        raise_invalid(value, what, "a Time") unless value.respond_to?(:to_time)
        value.to_time.getutc.strftime("%FT%T.%LZ")
      end

      def to_flag(value, what)
        value == !!value ? value : raise_invalid(value, what, "true or false")
      end

      def to_spool_mode(value, what)
        return :always if value in :always | "always"

        value == !!value ? value : raise_invalid(value, what, "true, false or :always")
      end

      private

      def converter_of(option)
        CONVERTERS.fetch(option) do
          hint = HINTS.fetch(option) do
            "valid options are #{TYPES.keys.join(", ")} and sql (a lambda)"
          end
          raise Error, "unknown option #{option.inspect}; #{hint}"
        end
      end

      def to_names(value, what) = Array(value).map { to_name(_1, what) }

      def to_number(value, what)
        value.is_a?(Integer) ? value : raise_invalid(value, what, "an integer")
      end

      # `true` stands for the class's own handler, whose kind only the Submission knows.
      def to_handler(value, what) = value == !!value ? value : to_name(value, what)

      def raise_invalid(value, what, use)
        subject = what.is_a?(Symbol) ? "the #{what} option" : what
        raise Error, "#{subject} must be #{use}, got #{value.inspect[0, 80]}"
      end
    end
  end
end
