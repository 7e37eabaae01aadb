# frozen_string_literal: true

module Muster
  # Finds options that the broker would certainly refuse. A submit that waits for a commit must
  # learn that while the transaction can still be rolled back. The rules are those of proto/wire.
  module OptionRules
    RANGES = {
      priority: 0..9, max_attempts: 1..1_000_000, expect: 0..(10**12), delay: 0..315_360_000_000,
      **%i[run_timeout stall].to_h { [_1, 1..4_294_967_294] },
      **%i[expires_in total_timeout debounce debounce_max].to_h { [_1, 1..315_360_000_000] }
    }.freeze
    MAX_BYTES = { idempotency_key: 256, group_key: 256, unique_key: 256, meta: 1024 }.freeze
    FORMATS = {
      unique_until: [/\A(started|ended|none)\z/, "started or ended"],
      run_if: [/\A(completed|ended|failed|none)\z/, "completed, ended or failed"],
      backoff: [/\A((fixed|linear|exponential)(:(\d+[dhms]+)+){1,2}|none)\z/, "one like fixed:30s"],
      traceparent: [/\A(\h{2}-\h{32}-\h{16}-\h{2}|none)\z/, "00-TRACEID-PARENTID-FLAGS"]
    }.freeze
    NEEDS = { ordered: :group_key, skip_parked: :ordered, unique_until: :unique_key,
              debounce: :unique_key, debounce_max: :debounce, run_if: :after, expect: :after,
              keep_result: :batch }.freeze
    EXCLUDES = [%i[delay at], %i[debounce unique_until], %i[debounce delay], %i[debounce at],
                %i[unique_key batch], %i[unique_key after]].freeze
    # These values say the same as leaving the option out.
    UNSET = { delay: ["0ms"], unique_until: %w[started none], after: [[]] }.freeze

    class << self
      # Raises if the broker would refuse these options, which Options.normalize has returned.
      def check(options)
        given = options.select { |name, value| value && !UNSET[name]&.include?(value) }
        given.each { |name, value| check_value(name, value) }
        if given[:unique_key] && !given[:group_key] # the key is its group, which is ordered
          raise Error, "unique_key needs group_key unless ordered" if options[:ordered] == false

          given.merge!(group_key: true, ordered: true)
        end
        check_combinations(given)
        check_after_and_debounce_max(given)
      end

      private

      def check_value(name, value)
        range, max, (format, example) = [RANGES, MAX_BYTES, FORMATS].map { _1[name] }
        if range && !range.cover?(value.to_i)
          raise Error, "#{name} is #{value}; use #{range.min} to #{range.max}#{value.to_s[/ms/]}"
        end
        raise Error, "#{name} is #{value.inspect}; use #{example}" if format && value !~ format
        return unless max && value.bytesize > max

        raise Error.new("#{name} is longer than #{max} bytes", code: "too_big")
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
