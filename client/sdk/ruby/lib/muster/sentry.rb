# frozen_string_literal: true

module Muster
  # A hook that reports failed jobs to Sentry, if the application has set that up. Ruby has no
  # common way to report errors, and Sentry does not listen to that of Rails by default.
  module Sentry
    def self.run(run)
      return yield unless ::Sentry.initialized?

      ::Sentry.with_scope do |scope|
        tag_scope_and_filter_outcomes(scope, run)
        yield
      rescue Exception => e # rubocop:disable Lint/RescueException
        run.failure(e)&.then { ::Sentry.capture_exception(_1) } # skips what it has already seen
        raise
      end
    end

    def self.tag_scope_and_filter_outcomes(scope, run)
      scope.set_transaction_name(run.kind)
      scope.set_tags("muster.job_id": run.id, "muster.queue": run.queue)
      # Sentry's own wrapper of Active Job takes a Snooze for an error.
      scope.add_event_processor do |event, hint|
        error = hint&.[](:exception)
        event if !error.is_a?(Outcome) || run.failure(error)
      end
    end
    private_class_method :tag_scope_and_filter_outcomes
  end
end
