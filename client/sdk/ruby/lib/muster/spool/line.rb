# frozen_string_literal: true

module Muster
  class Spool
    # A job in a spool file. Its `state` goes from :due to :stored, :held or :refused. It must not
    # be sent before the earlier lines that provide a tag that it needs.
    class Line
      TOKEN = /"(delay|expires_in)"\s*:\s*"(\w+)"|"(?>[^"\\]+|\\.)*+"|[{}]/
      NESTING = { "{" => 1, "}" => -1 }.freeze

      attr_reader :text, :json, :reason
      attr_accessor :state

      def initialize(text, age)
        @state = :due
        @text = text.end_with?("\n") ? text : "#{text}\n"
        @json = text.chomp.force_encoding(Encoding::UTF_8)
        @job = parse or raise Error, "it is not a JSON object with kind and idempotency_key"
        shorten_durations(age) if @job[:delay] || @job[:expires_in]
      rescue Error => e
        refuse(e)
      end

      def due? = state == :due
      def provides = tags(@job[:unique_key], [*@job[:batch]])
      def needs = tags(@job[:debounce] && @job[:unique_key], [*@job[:after]])

      def refuse(error)
        @state = :refused
        @reason = "#{error.code}: #{error.message}"
      end

      private

      def parse
        job = JSON.parse(json, symbolize_names: true) if json.valid_encoding?
        job.except(:args) if job in { kind: String, idempotency_key: String }
      rescue JSON::ParserError, EncodingError
        nil
      end

      def tags(unique, batches)
        group = @job[:group_key] || @job[:unique_key] if @job[:ordered]
        [("group:#{group}" if group), ("unique:#{unique}" if unique),
         *batches.map { "batch:#{_1}" }].compact
      end

      # Edits the text, since parsing and generating it could change the args.
      def shorten_durations(age)
        depth = 0
        json.gsub!(TOKEN) do |token|
          option, duration = Regexp.last_match.captures
          depth += NESTING.fetch(token, 0)
          next token unless depth == 1 && Options::DURATION.match?(duration)

          %("#{option}":"#{time_left(option, Options.to_seconds(duration, option), age)}")
        end
      end

      # A delay that has passed keeps 1 ms, since without one the queue's default would apply.
      def time_left(option, seconds, age)
        expired = option == "expires_in" && seconds <= age
        raise Error.new("its expires_in has passed in the spool", code: "expired") if expired

        Options.to_ms_text(seconds.zero? ? 0 : [seconds - age, 0.001].max, option)
      end
    end
  end
end
