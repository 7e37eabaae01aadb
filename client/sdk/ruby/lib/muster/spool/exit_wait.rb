# frozen_string_literal: true

module Muster
  class Spool
    # At its exit, a process waits for its own spooled jobs, since its disk may not outlive it.
    class ExitWait
      POLL = 0.02 # seconds
      PAUSE_PER_FILE = 0.00005 # long listings must not slow down the delivery

      # Whether only somebody's action can free the remaining jobs.
      attr_accessor :futile

      # Only the files up to `before` count, since other threads may never stop submitting.
      def initialize(folder, before)
        @folder = folder
        @before = before
        note_progress
      end

      # A job of this file has been stored. One file can take a thousand requests.
      def note_stored(name)
        note_progress if name.to_i <= @before
      end

      # Returns when the jobs are delivered, or have made no progress for a whole timeout. The block
      # wakes the delivery.
      def wait
        files = count_backlog
        until files.zero? || futile || @deadline.over?
          yield
          sleep POLL + (files * PAUSE_PER_FILE)
          left = count_backlog
          note_progress if left < files # another process may be delivering
          files = left
        end
      end

      private

      def note_progress = @deadline = HTTP::Deadline.new(Muster.config.timeout)

      # Counts the files from before the exit, or returns 0 if this process wrote none.
      def count_backlog
        backlog = @folder.names.lazy.select { _1.to_i <= @before }
        backlog.any? { @folder.written_here?(_1) } ? backlog.count : 0
      end
    end
  end
end
