# frozen_string_literal: true

module ActiveJob
  module QueueAdapters
    # config.active_job.queue_adapter = :muster
    #
    # A job that was not stored raises: few callers look at what `perform_later` returns.
    class MusterAdapter
      def enqueue(job) = enqueue_at(job, nil)

      def enqueue_at(job, timestamp)
        attempt = Muster::ActiveJob::Attempt.of(job)
        submission = attempt ? attempt.again(job, timestamp) : submission(job, timestamp)
        outcome, = Muster.submit_all([submission]) if submission
        raise outcome if outcome.is_a?(Muster::SubmitError)
      end

      def enqueue_all(jobs)
        outcomes = Muster.submit_all(jobs.map { submission(_1, _1.scheduled_at) })
        jobs.zip(outcomes) do |job, outcome|
          job.successfully_enqueued = !outcome.is_a?(Muster::SubmitError)
          job.enqueue_error = EnqueueError.new(outcome.message) unless job.successfully_enqueued?
        end
        Muster::SubmitManyError.check(outcomes)
        jobs.size
      end

      # Muster::AfterCommit waits, and sends a transaction's jobs in one request.
      def enqueue_after_transaction_commit? = false

      # Continuations ask after each step.
      def stopping?(_job = nil)
        run = Muster.current_run
        !run.nil? && (run.draining? || !run.stop_reason.nil?)
      end

      private

      def submission(job, at)
        options = { **job.muster_options, **(at ? { at:, delay: nil } : {}) }
        data = job.serialize
        # Otherwise, a second submit under the key would be a conflict.
        data = data.except(*Muster::ActiveJob::Envelope::ONE_OF_A_KIND) if options[:idempotency_key]
        Muster::ActiveJob::Envelope.submission(data, **options).tap do |submission|
          submission.on_stored = proc { job.provider_job_id = _1.id }
        end
      end
    end
  end
end
