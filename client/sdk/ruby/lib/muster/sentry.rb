# frozen_string_literal: true

module Muster
  # A hook that reports failed jobs to Sentry, if the application has set that up. Ruby has no
  # common way to report errors, and Sentry does not listen to that of Rails by default.
  module Sentry
    # Corrects the events of Sentry's own wrapper of Active Job, which takes a Snooze for an error.
    # From version 6.7 on, it also replaces the job's scope with a copy of the main one.
    PROCESSOR = proc do |event, hint|
      run, scope = Thread.current.thread_variable_get(:muster_sentry)
      next event unless event && run

      error = hint&.[](:exception)
      event.tags = scope.tags.merge(event.tags)
      event if !error || run.failure(error)
    end
    private_constant :PROCESSOR

    class << self
      def run(run)
        return yield if run.sidekiq_job? || !::Sentry.initialized?

        with_job_scope(run) do
          yield
        rescue Exception => e # rubocop:disable Lint/RescueException
          run.failure(e)&.then { ::Sentry.capture_exception(_1) } # skips what it has already seen
          raise
        end
      end

      private

      def with_job_scope(run)
        outer = Thread.current.thread_variable_get(:muster_sentry)
        ::Sentry.with_scope do |scope|
          [::Sentry.get_main_hub.current_scope, scope].each { add_processor_once(_1) }
          scope.set_transaction_name(run.kind)
          scope.set_tags("muster.job_id": run.id, "muster.queue": run.queue)
          Thread.current.thread_variable_set(:muster_sentry, [run, scope])
          yield
        end
      ensure
        Thread.current.thread_variable_set(:muster_sentry, outer)
      end

      # Before Sentry 6.5, all copies of a scope share one list of processors, which never shrinks.
      def add_processor_once(scope)
        scope.add_event_processor(&PROCESSOR) unless scope.event_processors.include?(PROCESSOR)
      end
    end
  end
end
