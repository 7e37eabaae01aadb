# frozen_string_literal: true

module Muster
  class Spool
    # A job in a spool file. Its `state` goes from :due to :stored, :held or :refused.
    class Line
      DURATION = /"(delay|expires_in)":\s*"(\d\w+)"/

      attr_reader :text, :json, :reason
      attr_accessor :state

      def initialize(text, age)
        @state = :due
        @text = "#{text}\n".force_encoding(Encoding::UTF_8)
        @job = parse or raise Error, "it is not a JSON object with kind and idempotency_key"
        options, *args = @text.chomp.partition('"args":')
        @json = options.gsub(DURATION) { shorten(*Regexp.last_match.captures, age) } + args.join
      rescue Error => e
        refuse(e)
      end

      def due? = state == :due
      def tags = @job.values_at(*Options::GROUPING).flatten.compact

      # Whether the job must wait for earlier ones that have these tags.
      def follows?(others) = due? && Options.follows?(@job) && tags.any?(others)

      def refuse(error)
        @state = :refused
        @reason = "#{error.code}: #{error.message}"
      end

      private

      def parse
        job = JSON.parse(text, symbolize_names: true) if text.valid_encoding?
        job.except(:args) if job in { kind: String, idempotency_key: String }
      rescue JSON::ParserError, EncodingError
        nil
      end

      # A delay that has passed keeps 1 ms, since without one the queue's default would apply.
      def shorten(option, duration, age)
        seconds = Options.to_seconds(duration, option)
        expired = option == "expires_in" && seconds <= age
        raise Error.new("its expires_in has passed in the spool", code: "expired") if expired

        seconds = [seconds - age, 0.001].max if seconds.positive?
        %("#{option}":"#{Options.to_ms_text(seconds, option)}")
      end
    end
  end
end
