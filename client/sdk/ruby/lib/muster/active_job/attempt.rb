# frozen_string_literal: true

require "active_support/json"

module Muster
  module ActiveJob
    # One run of an Active Job. What `retry_on` and `discard_on` decide becomes the answer, so that
    # muster retries only the errors that they do not handle.
    # @api private
    class Attempt
      MAX_STATE = 16 << 10 # bytes; well within a checkpoint
      # A retry's own submit must neither wait again nor be merged into the job that it continues.
      FIRST_SUBMIT_ONLY = %i[idempotency_key idempotency_until unique_key unique_until debounce
                             debounce_max delay at after run_if expect group_key].freeze

      # Parks the job. Error trackers get the original error, which Active Job has shown them too.
      class GivenUp < Park
        def failure = cause
      end

      ActiveSupport::Notifications
        .subscribe(/\A(enqueue_retry|retry_stopped|discard)\.active_job\z/) do |name, *, payload|
          decision = name.delete_suffix(".active_job")
          Attempt.current_for(payload[:job])&.record_decision(decision, payload[:error])
        end

      # Returns this thread's attempt if it runs this job, and otherwise nil.
      def self.current_for(job)
        attempt = Thread.current.thread_variable_get(:muster_attempt)
        attempt if attempt && job.provider_job_id == attempt.run.id
      end

      # Calls a part of the job, and raises what a step or an interrupt has ended the run with.
      def self.call_and_raise_ending(job)
        yield
      rescue NoMethodError => e
        raise unless e.name == :steps && !Muster.current_run && e.receiver.nil?

        raise Error, "#{job.class} uses steps but is not being run by muster. " \
                     "Enqueue it with the :muster adapter instead of using perform_now, " \
                     ":test or :inline; in tests, use Muster.fake"
      ensure
        current_for(job)&.run&.raise_ending
      end

      # Hides a Pause from Rails and its subscribers, which take any exception for an error. The Run
      # still ends with it. A job within another one's `perform` must pass it on.
      def self.call_and_swallow_pause(job, &perform)
        call_and_raise_ending(job, &perform)
      rescue Pause
        raise unless current_for(job)
      end

      attr_reader :run

      def initialize(run)
        @run = run
        @data = Envelope.job_data_for_run(run)
      end

      def perform
        outer = Thread.current.thread_variable_get(:muster_attempt) # with an inline fake
        Thread.current.thread_variable_set(:muster_attempt, self)
        execute_or_park
        log_retried_error
        checkpoint_and_snooze if @state
        run.steps.make_last_try(@final_error) if @final_error
        raise Discard if @decision == "discard"
      ensure
        Thread.current.thread_variable_set(:muster_attempt, outer)
      end

      def record_decision(decision, error)
        @decision = decision
        @handled_error = error
        @final_error = error if decision in "discard" | "retry_stopped"
        return unless error

        message = Values.to_utf8(error.message).split.join(" ")
        run.log("#{decision.tr("_", " ")}: #{error.class}: #{message}")
      end

      # Handles a job that enqueues itself, for a retry or a continuation. It stays the same job, to
      # keep its ID, batch and place in a group. If it cannot, this returns a new Submission.
      def plan_snooze_or_new_job(job, at)
        data = job.serialize
        changes = Literals.encode(data).reject { |key, value| value == @data[key] }
        state = Envelope.checkpointed_fields(run).merge(changes)
        if needs_new_job?(changes, state)
          return Envelope.build_submission(data, **job.muster_defaults.except(*FIRST_SUBMIT_ONLY),
                                           at:, group_key: run.group_key, batch: run.batch)
        end
        @state = state
        @resume_at = at
        @counted_by_retry_on = changes.key?("exception_executions")
        @retried_error = $! # rubocop:disable Style/SpecialGlobalVars
        nil
      end

      private

      def log_retried_error
        error = @decision == "enqueue_retry" ? @handled_error : @state && retried_failure
        run.log_failure(error) if error
      end

      # The error that caused the retry, or nil. A pause for a deploy is no failure.
      def retried_failure
        error = @handled_error || @retried_error
        run.failure(error) if error && !continuation?(error, :Interrupt)
      end

      # A Snooze opens the given-up step whose error is its cause. `retry_on` must not do that.
      def checkpoint_and_snooze
        run.save_checkpoint({ "active_job" => @state })
        cause = @retried_error unless @counted_by_retry_on && @decision == "enqueue_retry"
        snooze = Snooze.new([@resume_at.to_f - Time.now.to_f, 0].max)
        failure = retried_failure
        snooze.answer[:failure] = describe(failure) if failure
        raise snooze, cause:
      end

      def describe(error)
        run.error_code_and_message(error, Exceptions.read_or(error.class) { error.message })
      end

      # A job with steps stays where it is, since a new job would repeat them. So does the child
      # of a call, whose caller would take its end for success, and a job that has seen its stop:
      # it cannot complete, so a new job would be a second one.
      def needs_new_job?(changes, state)
        return false if run.seen_stop? || Steps::Call::BATCH.match?(run.batch)

        moved = changes.key?("queue_name") || changes["priority"]
        (moved || JSON.generate(state).bytesize > MAX_STATE) && Muster.find(run.id).steps.empty?
      end

      def execute_or_park
        ::ActiveJob::Base.execute(Literals.decode(@data))
      rescue Outcome
        raise
      rescue Exception => e # rubocop:disable Lint/RescueException
        raise unless @decision == "retry_stopped" || continuation?(e, :Error)

        run.steps.make_last_try(e)
        raise GivenUp.new(e.message, code: e.class.name)
      end

      # Whether the error is of the class with this name in Rails 8.1's continuations.
      def continuation?(error, name)
        defined?(::ActiveJob::Continuation) &&
          error.is_a?(::ActiveJob::Continuation.const_get(name))
      end
    end
  end
end
