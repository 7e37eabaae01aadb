# frozen_string_literal: true

require_relative "option_formats"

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
    NEEDS = { ordered: :group_key, skip_parked: :ordered, unique_until: :unique_key,
              debounce: :unique_key, debounce_max: :debounce, run_if: :after, expect: :after,
              keep_result: :batch, idempotency_until: :idempotency_key }.freeze
    EXCLUDES = [%i[delay at], %i[debounce unique_until], %i[debounce delay], %i[debounce at],
                %i[unique_key batch], %i[unique_key after]].freeze
    # These values say the same as leaving the option out.
    UNSET = { delay: ["0ms"], at: ["none"], unique_until: %w[started none], after: [[]],
              idempotency_until: ["none"], expires_in: ["none"] }.freeze

    class << self
      # Raises if the broker would refuse these options, which Options.normalize has returned.
      def check(options)
        given = options.select { |name, value| value && !UNSET[name]&.include?(value) }
        given.each { |name, value| check_value(name, value) }
        if given[:unique_key] && !given[:group_key] # the key is its group, which is ordered
          if options[:ordered] == false
            raise Error, "the unique_key option requires group_key unless the job is ordered"
          end

          given.merge!(group_key: true, ordered: true)
        end
        check_combinations(given)
        check_after_and_debounce_max(given)
        Expiry.check(given)
      end

      # The broker cannot check this, since a job without a key is sent with a generated one.
      def check_own_key(options)
        return if options[:idempotency_key] || !options[:idempotency_until]

        raise Error, "the idempotency_until option requires idempotency_key"
      end

      private

      def check_value(name, value)
        check_range(name, value, RANGES[name]) if RANGES[name]
        check_text(name, value, MAX_BYTES[name]) if MAX_BYTES[name]
        OptionFormats.check(name, value)
        check_batches(name, Array(value)) if name in :batch | :after
      end

      def check_range(name, value, range)
        return if range.cover?(value.to_i)

        raise Error, "the #{name} option must be between #{range.min} " \
                     "and #{range.max}#{value.to_s[/ms/]}, got #{value}"
      end

      def check_text(name, value, max)
        raise Error, "the #{name} option must not contain NUL characters" if value.include?("\0")
        return if value.bytesize <= max

        raise Error.new("the #{name} option must be at most #{max} bytes long", code: "too_big")
      end

      def check_batches(option, names)
        if names.any?(JOB_ID)
          raise Error, "the #{option} option must be a batch name " \
                       "such as order-17/pay, not a job ID"
        end
        return if names == names.uniq.first(MAX_AFTER)

        raise Error, "the #{option} option must list at most #{MAX_AFTER} batches, " \
                     "with no duplicates"
      end

      def check_combinations(given)
        NEEDS.each do |a, b|
          raise Error, "the #{a} option requires the #{b} option" if given[a] && !given[b]
        end
        EXCLUDES.each do |a, b|
          raise Error, "the #{a} and #{b} options cannot be combined" if given[a] && given[b]
        end
      end

      def check_after_and_debounce_max(given)
        if given[:after]&.include?(given[:batch])
          raise Error, "the after option cannot include the job's own batch, " \
                       "because the job would wait for itself"
        end
        return unless given[:debounce_max] && given[:debounce_max].to_i < given[:debounce].to_i

        raise Error, "debounce_max must be at least as long as debounce"
      end
    end
  end
end
