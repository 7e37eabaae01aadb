# frozen_string_literal: true

module Muster
  # Finds options that the broker would certainly refuse. A submit that waits for a commit must
  # learn that while the transaction can still be rolled back.
  # proto/vectors/job_options.txt keeps these rules the same as the broker's.
  module OptionRules
    RANGES = {
      priority: 0..9, max_attempts: 1..1_000_000, expect: 0..(10**12),
      **%i[delay retain_for].to_h { [_1, 0..315_360_000_000] },
      **%i[run_timeout stall].to_h { [_1, 1..4_294_967_294] },
      **%i[expires_in total_timeout debounce debounce_max].to_h { [_1, 1..315_360_000_000] }
    }.freeze
    MAX_BYTES = { idempotency_key: 256, group_key: 256, unique_key: 256, meta: 1024 }.freeze
    MAX_AFTER = 32
    JOB_ID = /\A[6-9][0-9a-hjkmnp-tv-z]{12}\z/
    TIME = /\A(\d{4})-(\d\d)-(\d\d)[T ](\d\d):(\d\d)(?::(\d\d)(?:\.\d+)?)?(Z|[+-]\d\d:?\d\d)\z/i
    FORMATS = {
      at: [TIME, "a Time no earlier than 1970 or a string such as 2030-01-31T09:00:00Z"],
      unique_until: [/\A(started|ended)\z/, "started or ended"],
      idempotency_until: [/\A(ended|deleted)\z/, "ended or deleted"],
      run_if: [/\A(completed|ended|failed)\z/, "completed, ended or failed"],
      backoff: [/\A(fixed|linear|exponential)(:[^:]{1,31}){1,2}\z/,
                "a policy such as fixed:30s or linear:5s:10m (shorter delay first)"],
      traceparent: [/\A(?!ff|.*[A-F])\h{2}-(?!0{32})\h{32}-(?!0{16})\h{16}-\h{2}\z/,
                    "00-TRACEID-PARENTID-FLAGS"]
    }.freeze
    NEEDS = { ordered: :group_key, skip_parked: :ordered, unique_until: :unique_key,
              debounce: :unique_key, debounce_max: :debounce, run_if: :after, expect: :after,
              keep_result: :batch, idempotency_until: :idempotency_key }.freeze
    EXCLUDES = [%i[delay at], %i[debounce unique_until], %i[debounce delay], %i[debounce at],
                %i[unique_key batch], %i[unique_key after]].freeze
    # These values say the same as leaving the option out.
    UNSET = { delay: ["0ms"], at: ["none"], unique_until: %w[started none], after: [[]],
              idempotency_until: ["none"] }.freeze

    class << self
      # Raises if the broker would refuse these options, which Options.normalize has returned.
      def check(options)
        given = options.select { |name, value| value && !UNSET[name]&.include?(value) }
        given.each { |name, value| check_value(name, value) }
        if given[:unique_key] && !given[:group_key] # the key is its group, which is ordered
          if options[:ordered] == false
            raise Error, "unique_key needs group_key if the job is not ordered"
          end

          given.merge!(group_key: true, ordered: true)
        end
        check_combinations(given)
        check_after_and_debounce_max(given)
      end

      # The broker cannot check this, since a job without a key is sent with a generated one.
      def check_own_key(options)
        return if options[:idempotency_key] || !options[:idempotency_until]

        raise Error, "idempotency_until needs idempotency_key"
      end

      private

      def check_value(name, value)
        check_range(name, value, RANGES[name]) if RANGES[name]
        check_text(name, value, MAX_BYTES[name]) if MAX_BYTES[name]
        check_format(name, value, *FORMATS[name]) if FORMATS[name] && value != "none"
        check_batches(name, Array(value)) if name in :batch | :after
      end

      def check_range(name, value, range)
        return if range.cover?(value.to_i)

        raise Error, "#{name} must be between #{range.min} and #{range.max}#{value.to_s[/ms/]}, " \
                     "got #{value}"
      end

      def check_text(name, value, max)
        raise Error, "#{name} must not contain NUL characters" if value.include?("\0")
        return if value.bytesize <= max

        raise Error.new("#{name} is longer than #{max} bytes", code: "too_big")
      end

      def check_format(name, value, format, example)
        valid = value.match?(format)
        valid &&= possible_time?(value) if name == :at
        valid &&= possible_backoff?(value) if name == :backoff
        raise Error, "#{name} must be #{example}, got #{value.inspect}" unless valid
      end

      def possible_time?(text)
        *fields, second, zone = TIME.match(text.upcase).captures
        time = Time.new(*fields.map(&:to_i), 0, zone.sub("Z", "+00:00"))
        time.day == fields[2].to_i && second.to_i <= 60 && time.to_i >= 0
      rescue ArgumentError
        false
      end

      def possible_backoff?(text)
        delays = text.split(":").drop(1).map { Options.to_ms_text(_1, :backoff).to_i }
        delays.last.between?(delays.first, RANGES[:delay].max)
      rescue Error
        false
      end

      def check_batches(option, names)
        if names.any?(JOB_ID)
          raise Error, "#{option} must be a batch name such as order-17/pay, not a job ID"
        end
        return if names == names.uniq.first(MAX_AFTER)

        raise Error, "#{option} must list at most #{MAX_AFTER} batches, with no duplicates"
      end

      def check_combinations(given)
        NEEDS.each { |a, b| raise Error, "#{a} needs #{b}" if given[a] && !given[b] }
        EXCLUDES.each do |a, b|
          raise Error, "#{a} cannot be combined with #{b}" if given[a] && given[b]
        end
      end

      def check_after_and_debounce_max(given)
        if given[:after]&.include?(given[:batch])
          raise Error, "after cannot have the name in batch: the job would wait for itself"
        end
        return unless given[:debounce_max] && given[:debounce_max].to_i < given[:debounce].to_i

        raise Error, "debounce_max must be at least as long as debounce"
      end
    end
  end
end
