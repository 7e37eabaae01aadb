# frozen_string_literal: true

module Muster
  class Spool
    # Before it exits, a process waits for its spooled jobs, since its disk may not outlive it.
    # @api private
    class ExitWait
      POLL = 0.02 # seconds
      SILENT_TIME = 1
      PAUSE_PER_FILE = 0.00005 # long listings must not slow down the delivery

      # Whether the remaining jobs need an operator.
      attr_accessor :futile

      # Only the files up to `before` count, since other threads may never stop submitting.
      def initialize(folder, log, before)
        @log = log
        @folder = folder
        @before = before
        note_progress
      end

      def timed_out? = @timed_out

      # A job of this file has been stored. One file can take a thousand requests.
      def note_stored(name)
        note_progress if name.to_i <= @before
      end

      # Returns when the jobs are delivered, or have made no progress for a whole timeout. The block
      # wakes the delivery.
      def wait
        files = count_backlog
        silence = HTTP::Deadline.new(SILENT_TIME)
        until files.zero? || futile
          @timed_out = @deadline.over?
          break if @timed_out

          @log.waiting_at_exit if silence.over? # the process may be killed before it can report
          yield
          sleep POLL + (files * PAUSE_PER_FILE)

          left = count_backlog
          note_progress if left < files # another process may be delivering
          files = left
        end
      end

      private

      def note_progress
        @deadline = HTTP::Deadline.new(Muster.config.timeout)
      end

      # Counts the files from before the exit, or returns 0 if this process wrote none.
      def count_backlog
        files = 0
        has_own = false
        @folder.each_name do |name|
          next if name.to_i > @before

          files += 1
          has_own ||= @folder.written_here?(name)
        end
        has_own ? files : 0
      end
    end
  end
end
