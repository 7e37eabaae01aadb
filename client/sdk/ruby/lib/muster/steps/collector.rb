# frozen_string_literal: true

module Muster
  class Steps
    # The job that sends the results of a call to the caller, as a signal. The workers of all
    # libraries run it for each other, without the application's hooks.
    # @api private
    module Collector
      KIND = "muster.collect"
      HIDDEN = "[hidden]"
      ERROR = "muster.error" # the key that marks a failed child among the results
      # A queue's default limits must not end a collector, or the caller would wait forever.
      OPTIONS = { run_if: :ended, expires_in: "3650d", total_timeout: "3650d",
                  max_attempts: 1000 }.freeze
      # The errors that keep the results from the caller, whose step then fails.
      FAILURES = %w[batch_failed hidden_result invalid_result too_big].freeze
      # The errors that say that a job or a batch has moved on, or does not exist.
      OBSOLETE = %w[wrong_state too_late key_conflict not_found gone].freeze

      class << self
        def submit(args, batch, **options)
          job = Submission.new(KIND, args, { after: batch, expect: args[:ids].size,
                                             idempotency_key: batch, **options, **OPTIONS })
          SubmitManyError.raise_if_any(Muster.backend.submit([job.tap(&:finalize_options)]))
        end

        def perform(run)
          id, name, ids, if_failed = run.args.values_at("id", "name", "ids", "if_failed")
          batch = run.after.first
          origin = batch.delete_prefix("#{id}/")
          signal_caller(id, name:, origin:, **read_outcome(batch, ids, if_failed))
        rescue Snooze
          raise if awaited?(run.args, batch)
        rescue Error => e
          raise unless FAILURES.include?(e.code)

          signal_caller(id, name:, origin:, error: { code: e.code, message: e.message })
        end

        # Whether the caller still waits for this call, as a parked one does.
        def awaited?(args, batch)
          job = find_job(args["id"])
          (!job.ended? || job.state == "parked") &&
            job.steps.any? { _1[:state] == "open" && batch == "#{job.id}/#{_1[:origin]}" }
        end

        def unless_obsolete
          yield
        rescue Error => e
          raise unless OBSOLETE.include?(e.code)
        end

        private

        def find_job(id) = unless_obsolete { Muster.find(id) } || JobInfo.new(state: "gone")

        def error_of_child(id)
          job = find_job(id)
          raise Snooze, "1s" if !job.ended? || job.state == "completed" # it was retried meanwhile

          why = "#{job.dig(:error, :code) || job.state}: #{job.dig(:error, :message)}"
          { code: "child_failed", message: "job #{id} failed with #{why}" }
        end

        def read_outcome(batch, ids, if_failed)
          fail_or_snooze_unless_completed(Muster.batch(batch)) unless if_failed
          kept = Muster.batch_results(batch).to_h { [_1.id, _1] }
          errors = (if_failed ? ids - kept.keys : []).to_h { [_1, error_of_child(_1)] }
          return { error: errors.values.first } if errors.any? && if_failed == "throw"

          ids.each { check_not_masked(kept[_1]&.result, _1) }
          { value: ids.map { errors[_1] ? { ERROR => errors[_1] } : kept[_1]&.result } }
        rescue Error => e
          # A broker whose disk was nearly full has dropped the results, so a retry cannot help.
          e.code == "disk_reserve" ? raise(Error.new(e.message, code: "batch_failed")) : raise
        end

        def fail_or_snooze_unless_completed(batch)
          if batch.lost.positive? || batch.state == "failed"
            raise Error.new("a job in batch #{batch.name} expired, was cancelled, or was deleted",
                            code: "batch_failed")
          end
          raise Snooze, "1m" unless batch.state == "completed" # a parked job may be retried
        end

        def check_not_masked(value, id)
          case value
          when Hash then check_not_masked(value.values, id)
          when Array then value.each { check_not_masked(_1, id) }
          when HIDDEN
            raise Error.new("the result of job #{id} contains a key that is masked " \
                            "by `muster web --hide`; rename that key", code: "hidden_result")
          end
        end

        def signal_caller(id, **fields)
          unless_obsolete { Muster.backend.send_signal(id, fields) }
          nil
        end
      end
    end
  end
end
