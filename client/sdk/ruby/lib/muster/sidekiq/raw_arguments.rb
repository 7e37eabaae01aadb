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

      # Returns the line of a Sidekiq job, whose "args" are parsed only on demand; or else nil.
      def self.parse_line(text)
        return if text.bytesize < MIN_LINE

        head, _, rest = text.partition(START)
        arguments, _, tail = rest.partition(FINISH)
        return if tail.empty? || head.include?('"args":')

        line = JSON.parse("#{head}#{START}#{MARK}#{FINISH}#{tail}")
        line.default_proc = lambda do |_line, key|
          line[key] = JSON.parse(text)[key] if key == "args"
        end

        envelope = line.delete("args")
        line.update(envelope:, arguments:)
      rescue JSON::ParserError
        nil # FINISH was within the arguments
      end

      # Returns the payload as JSON, with the run's arguments instead of the placeholder.
      def self.generate(payload, run)
        JSON.generate(payload).sub(MARK) { run.raw_arguments }
      end
    end
  end
end
