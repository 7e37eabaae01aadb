# frozen_string_literal: true

module Muster
  class Spool
    # A job in a spool file. Its `state` goes from :due to :stored, :held or :refused.
    # @api private
    class Line
      END_OF_OPTIONS = /(?:,\s*)?"args":|}\s*\z/
      DROPPED_ON_EXPIRY = %i[at ordered skip_parked unique_key unique_until debounce
                             debounce_max].freeze

      attr_reader :text, :reason
      attr_accessor :state

      # Makes a job expire before it is due, and keeps it from merging with a live one. Its group
      # still routes it to the broker that knows its idempotency key.
      def self.as_expired(options)
        group_key = options[:group_key] || options[:unique_key]
        kept = options.except(*DROPPED_ON_EXPIRY)
        kept.merge(group_key:, expires_in: "1ms", delay: "1m").compact
      end

      # Returns the options before the args, and the rest of the line.
      def self.split(json)
        head, *rest = json.partition(END_OF_OPTIONS)
        [JSON.parse("#{head}}", symbolize_names: true), rest.join]
      end

      def self.expired_json(json)
        options, rest = split(json)
        JSON.generate(as_expired(options)).chop + rest
      rescue JSON::JSONError
        json # an edited line whose options cannot be found
      end

      def initialize(text, file_name)
        @file_name = file_name
        @state = :due
        @text = "#{text}\n".force_encoding(Encoding::UTF_8)
        @job = parse
        unless @job
          raise Error, "the line is not a JSON object with 'kind' and 'idempotency_key' fields"
        end

        split_at_args if durations(@job).any?
      rescue Error => e
        refuse(e)
      end

      # The JSON to send now. The args keep their bytes.
      def json
        return text.chomp unless @options

        head = JSON.generate(aged(@options)).chop
        head + @rest
      end

      def due? = state == :due
      def tags = awaited_tags + tags_of("batch", :batch)

      # Whether the job must wait for earlier ones that have these tags.
      def follows?(others)
        return false unless due?

        job = @options ? aged(@job) : @job
        Options.follows?(job) && awaited_tags.any?(others)
      end

      def refuse(error)
        @state = :refused
        @reason = "#{error.code}: #{error.message}"
      end

      private

      def awaited_tags
        queue = @job[:queue] || "default"
        tags_of("key #{queue}", :group_key, :unique_key) + tags_of("batch", :after)
      end

      def tags_of(prefix, *options)
        values = @job.values_at(*options).flatten.compact
        values.map { |value| "#{prefix} #{value}" }
      end

      def parse
        return unless text.valid_encoding?

        job = JSON.parse(text, symbolize_names: true)
        job.except(:args) if job in { kind: String, idempotency_key: String }
      rescue JSON::ParserError, EncodingError
        nil
      end

      # Separates the options from the rest of the line, so that `json` can rewrite only them.
      def split_at_args
        options, rest = Line.split(text.chomp)
        if durations(@job).key?(:expires_in) && !options.key?(:expires_in)
          raise Error, "expires_in must come before args; make args the last key"
        end
        return if durations(options).empty?

        JSON.generate(aged(options)) # fails here, for this line alone, if `json` would
        @options = options
        @rest = rest
      rescue JSON::JSONError => e
        raise Error, "the job's options are not valid JSON: #{e.message}"
      end

      # The durations that count from the submit, in seconds.
      def durations(options)
        given = options.slice(:delay, :expires_in)
        texts = given.select { |_, value| value.is_a?(String) && value.b.match?(/\A\d/) }
        parsed = texts.to_h { |name, value| [name, Options.to_seconds(value, name)] }
        parsed.select { |_, seconds| seconds.positive? }
      end

      # Subtracts the time that the job has spent in the spool from its durations.
      def aged(options)
        age = Folder.age(@file_name)
        left = durations(options).transform_values { |seconds| seconds - age }
        return Line.as_expired(options) if left.key?(:expires_in) && left[:expires_in] <= 0

        options.merge(left) do |name, _original, seconds|
          # A delay that has passed keeps 1 ms, since without one the queue's default would apply.
          Options.to_ms_text([seconds, 0.001].max, name)
        end
      end
    end
  end
end
