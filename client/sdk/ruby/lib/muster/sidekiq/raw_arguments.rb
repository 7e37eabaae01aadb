# frozen_string_literal: true

module Muster
  module Sidekiq
    # Keeps a job's arguments as text on their way from the worker to Sidekiq, which takes only
    # JSON. Parsing and writing them in between would take a third of a short job's time.
    # @api private
    module RawArguments
      START = '"args":{"args":['
      FINISH = '],"sidekiq":{'
      MIN_LINE = 600 # bytes; a shorter line is faster to parse whole
      MARK = %("#{SecureRandom.hex}").freeze # the placeholder

      # Stands for a line's "args". `envelope` has the placeholder, and the other two are JSON text.
      Unparsed = Struct.new(:envelope, :arguments, :line) do
        def args = @args ||= JSON.parse(line)["args"]
      end

      # Returns the line of a Sidekiq job, whose "args" are parsed only on demand; or else nil.
      def self.parse_line(text)
        return if text.bytesize < MIN_LINE

        head, _, rest = text.partition(START)
        arguments, _, tail = rest.partition(FINISH)
        return if tail.empty? || head.include?('"args":')

        line = JSON.parse("#{head}#{START}#{MARK}#{FINISH}#{tail}")
        line["args"] = Unparsed.new(line["args"], arguments, text)
        line
      rescue JSON::ParserError
        nil # FINISH was within the arguments
      end

      # Returns the payload as JSON, with the run's arguments instead of the placeholder.
      def self.generate(payload, run)
        json = JSON.generate(payload)
        json.sub!(MARK) { run.raw_arguments }
        json
      end
    end
  end
end
