# frozen_string_literal: true

module Muster
  class Spool
    # Remembers the files whose jobs a proxy refuses, since a firewall may ban a host that insists.
    class BlockedFiles
      MIN_REST = 3 # seconds; each refused job adds one
      MAX_REST = 300

      def initialize
        @failures = {}
        @jobs = 0
      end

      def add(name, failure)
        @failures[name] = failure
        @jobs += 1
        @rest = HTTP::Deadline.new([MIN_REST + @jobs, MAX_REST].min)
      end

      def failure_of(name) = @failures[name]

      def forget_if_due
        return unless @rest&.over?

        @failures.clear
        @jobs = 0
      end
    end
  end
end
