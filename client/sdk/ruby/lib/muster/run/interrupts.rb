# frozen_string_literal: true

module Muster
  class Run
    # How a run ends whose process is about to be killed. Whatever it raises from then on counts as
    # the interruption.
    # @api private
    module Interrupts
      # Raises Stopped in the handler, and in its steps in other threads. The stacks are logged
      # here, since a thread in a C extension may never get the exception.
      def interrupt(reason)
        @lock.synchronize do
          error = Stopped.new("the job did not stop in time and was interrupted: #{reason}")
          @threads.uniq.each do |thread|
            error.set_backtrace(thread.backtrace)
            log_backtrace(error)
          end
          log_summary(error) if reason in "timeout" | "cancel"
          @stop_reason = reason # only now, or the exception could hit a cleanup that this has begun
          @has_seen_stop = true
          @interruption = error
          @threads.uniq.each { _1.raise(error) }
        end
      end

      # Lets an interrupt hit the block. The lock keeps the thread in here until one that has begun
      # is raised.
      def interruptibly
        @threads << Thread.current
        raise_if_interrupted
        yield
      ensure
        @lock.synchronize { @threads.delete_at(@threads.rindex(Thread.current)) }
      end

      # Raises the interruption, if any, and logs the error that it replaces.
      def raise_if_interrupted(error = $!) # rubocop:disable Style/SpecialGlobalVars
        return unless @interruption

        log_backtrace(error) if error.is_a?(StandardError)
        raise @interruption, cause: nil
      end
    end
  end
end
