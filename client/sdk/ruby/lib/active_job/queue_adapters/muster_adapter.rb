# frozen_string_literal: true

module ActiveJob
  module QueueAdapters
    # Active Job's adapter for muster: config.active_job.queue_adapter = :muster
    #
    # It raises if a job was not stored, since few callers check what `perform_later` returns.
    class MusterAdapter
      def enqueue(job) = enqueue_at(job, nil)

      def enqueue_at(job, timestamp)
        attempt = Muster::ActiveJob::Attempt.current_for(job)
        submission = if attempt
                       attempt.plan_snooze_or_new_job(job, timestamp)
                     else
                       build_submission(job, timestamp)
                     end
        outcome, = Muster.submit_all([submission]) if submission
        raise outcome if outcome.is_a?(Muster::SubmitError)
      end

      def enqueue_all(jobs)
        outcomes = Muster.submit_all(jobs.map { build_submission(_1, _1.scheduled_at) })
        jobs.zip(outcomes) do |job, outcome|
          job.successfully_enqueued = !outcome.is_a?(Muster::SubmitError)
          job.enqueue_error = EnqueueError.new(outcome.message) unless job.successfully_enqueued?
        end
        Muster::SubmitManyError.raise_if_any(outcomes)
        jobs.size
      end

      # Rails need not wait for the commit: Muster::AfterCommit does, and then sends all of a
      # transaction's jobs in one request.
      def enqueue_after_transaction_commit? = false

      # Active Job's continuations call this after each step, to learn whether to pause.
      def stopping?(_job = nil)
        run = Muster.current_run
        !run.nil? && (run.draining? || !run.stop_reason.nil?)
      end

      private

      def build_submission(job, at)
        options = { **job.muster_options, **(at ? { at:, delay: nil } : {}) }
        data = job.serialize
        # Fields that differ between submits would make a repeated submit conflict with its key.
        if options[:idempotency_key]
          data = data.except(*Muster::ActiveJob::Envelope::PER_SUBMIT_FIELDS)
        end
        Muster::ActiveJob::Envelope.build_submission(data, **options).tap do |submission|
          submission.on_stored = proc { job.provider_job_id = _1.id_if_stored }
        end
      end
    end
  end
end
