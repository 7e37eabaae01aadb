# frozen_string_literal: true

module Muster
  class Run
    # What Muster.runner needs to run a job by the rules of another library.
    module ForRunner
      def by_runner? = Muster.runner&.runs?(kind, outline)

      # The args without the part that the runner has left as text, and that part.
      def outline = @line[:outline] || args
      def arguments_text = @line[:arguments]

      def last_checkpoint = @saved_checkpoint || checkpoint

      # Raises the error, and makes the answer for it :error, :park or :discard.
      def fail_with(error, answer, **details)
        @verdict = [answer, details]
        raise error
      end

      # Within the block, a stop raises this class of exception, instead of only setting a flag.
      def raising_on_stop(exception)
        @lock.synchronize { stop_reason ? raise(exception) : @stop_exception = exception }
        yield
      ensure
        @lock.synchronize { @stop_exception = nil }
      end

      private

      # It is raised only once, or a second stop would hit the job's cleanup.
      def raise_stop_exception
        @threads.first.raise(@stop_exception) if @stop_exception
        @stop_exception = nil
      end
    end
  end
end
