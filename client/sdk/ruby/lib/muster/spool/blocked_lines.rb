# frozen_string_literal: true

module Muster
  class Spool
    # Remembers the lines that a proxy refuses, since a firewall may ban a host that keeps trying.
    # @api private
    class BlockedLines
      MIN_REST = 3 # seconds; each refused job adds one
      MAX_REST = 300
      MAX_LINES = 10_000

      def initialize
        @failures = {} # by the hash of the line
      end

      def add(text, failure)
        return if @failures.size >= MAX_LINES

        @failures[text.hash] = failure
        seconds = [MIN_REST + @failures.size, MAX_REST].min
        @rest = HTTP::Deadline.new(seconds)
      end

      def failure_of(text)
        @failures[text.hash] if @failures.any?
      end

      def forget_if_due
        @failures.clear if @rest&.over?
      end
    end
  end
end
