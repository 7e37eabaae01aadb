# frozen_string_literal: true

require_relative "classes"
require_relative "raw_arguments"

module Muster
  # The running side of muster/sidekiq.
  module Sidekiq
    # What a Run needs to follow Sidekiq's rules.
    # @api private
    module RunMethods
      def sidekiq_job?
        @sidekiq_job = Classes.for_sidekiq?(kind, envelope) if @sidekiq_job.nil?
        @sidekiq_job
      end

      def args = unparsed? ? super.args : super

      # The args, in which a placeholder may stand for Sidekiq's arguments, and those as JSON text.
      def envelope = unparsed? ? @line["args"].envelope : args
      def raw_arguments = @line["args"].arguments

      def last_checkpoint = @saved_checkpoint || checkpoint

      def save_checkpoint(value)
        result = super
        @saved_checkpoint = value
        result
      end

      # Raises the error, and makes the answer for it :error, :park or :discard.
      # With `handled`, the job's failure handler does not run.
      def fail_with(error, type, handled: nil, **details)
        @failure_answer = lambda do |failure|
          answer = { type => failure.merge(details), handled: }
          answer.compact
        end
        raise error
      end

      # muster keeps only the end of an earlier attempt's log, which a backtrace can fill.
      def log_after_backtrace(line)
        @line_after_backtrace = line
      end

      # Within the block, a stop raises Sidekiq::Shutdown, instead of only setting a flag.
      def raising_on_stop
        @lock.synchronize do
          raise ::Sidekiq::Shutdown if stop_reason

          @raises_on_stop = true
        end
        yield
      ensure
        @lock.synchronize { @raises_on_stop = false }
      end

      def stop(reason)
        super
        @lock.synchronize do
          @threads.first.raise(::Sidekiq::Shutdown) if @raises_on_stop
          @raises_on_stop = false # a second stop must not hit the job's cleanup
        end
      end

      private

      def unparsed? = @line["args"].is_a?(RawArguments::Unparsed)

      def dispatch
        return super unless sidekiq_job?

        Attempt.new(self).perform
      end

      def log_backtrace(error)
        super
        log(@line_after_backtrace) if @line_after_backtrace
      end

      def answer_for_error(error)
        answer = super
        return answer unless answer.key?(:error) && @failure_answer

        @failure_answer.call(answer[:error])
      end
    end

    Run.prepend(RunMethods)
  end
end
