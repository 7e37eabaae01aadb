# frozen_string_literal: true

module Muster
  module Sidekiq
    # Keeps a job's arguments as text on their way from the worker to Sidekiq, which takes only
    # JSON. Parsing and writing them in between would take a third of a short job's time.
    module Outline
      BEFORE = '"args":{"args":['
      AFTER = '],"sidekiq":{'
      MIN_LINE = 600 # bytes; a shorter line is faster to parse whole
      MARK = %("#{SecureRandom.hex}").freeze # stands for the arguments

      # Returns the line of a Sidekiq job, whose "args" are parsed only on demand; or else nil.
      def self.parse_line(text)
        return if text.bytesize < MIN_LINE

        head, _, rest = text.partition(BEFORE)
        arguments, _, tail = rest.partition(AFTER)
        return if tail.empty? || head.include?('"args":')

        line = JSON.parse("#{head}#{BEFORE}#{MARK}#{AFTER}#{tail}")
        line.default_proc = ->(_, key) { line[key] = JSON.parse(text)[key] if key == "args" }
        line.update(outline: line.delete("args"), arguments:)
      rescue JSON::ParserError
        nil # AFTER was within the arguments
      end

      def self.generate(payload, run) = JSON.generate(payload).sub(MARK) { run.arguments_text }
    end
  end
end
