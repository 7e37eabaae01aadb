# frozen_string_literal: true

module Muster
  module Sidekiq
    # A new job that takes over from a running one, which cannot change its queue or arguments.
    # @api private
    module Successor
      RETRY_PAUSE = 1 # seconds; submits fail fast during an outage

      class << self
        # Raises if the job has something that its successor would lose.
        def check(run, job, payload)
          has_checkpoint = run.last_checkpoint && !Retry.saved_failed_at(run)
          has_progress = job.steps.any? || has_checkpoint
          handles_cancel = payload.dig("muster", "handle_cancelled")
          return unless has_progress || job.group_key || handles_cancel || job.batch

          raise Error, "the job belongs to a batch or group, has saved steps or a checkpoint, " \
                       "or uses the handle_cancelled option"
        end

        # Submits at most one successor for a job, and names it in that job's log.
        def submit(run, submission, reason)
          options = { **submission.options, idempotency_key: "#{run.id}/retry" }
          args = Submission::Encoded.new(submission.json)
          stored = until_certain(run) { store(Submission.new(submission.kind, args, options)) }
          run.log("#{reason} as #{stored.id}")
        rescue Error => e
          raise unless e.code == "key_conflict" # a run that was lost has submitted it
        end

        private

        def store(submission)
          submission.must_run = true
          outcome, = Muster.submit_all([submission])
          outcome.is_a?(SubmitError) ? raise(outcome) : outcome
        end

        # Once the successor may exist, giving up could make both jobs run.
        def until_certain(run, in_doubt: false)
          yield
        rescue SubmitError => e
          raise unless e.worth_waiting? && (in_doubt || e.may_exist?)

          ::Sidekiq.logger.warn("muster: #{run.kind}: #{e.message}; trying again") unless in_doubt
          in_doubt = true
          run.sleep(RETRY_PAUSE)
          retry
        end
      end
    end
  end
end
