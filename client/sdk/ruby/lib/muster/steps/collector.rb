# frozen_string_literal: true

module Muster
  class Steps
    # The job that sends the results of a call to the caller, as a signal. The workers of all
    # libraries run it for each other, without the application's hooks.
    module Collector
      KIND = "muster.collect"
      HIDDEN = "[hidden]"
      # A queue's default limits must not end a collector, or the caller would wait forever.
      OPTIONS = { run_if: :ended, expires_in: "3650d", total_timeout: "3650d",
                  max_attempts: 1000 }.freeze
      # The errors that keep the results from the caller, whose step then fails.
      FAILURES = %w[batch_failed hidden_result invalid_result too_big].freeze
      # The errors that say that the caller no longer waits.
      OBSOLETE = %w[wrong_state too_late key_conflict not_found gone].freeze

      class << self
        def submit(args, queue, batch)
          job = Submission.new(KIND, args, { queue:, after: batch, expect: args[:ids].size,
                                             idempotency_key: batch, **OPTIONS })
          SubmitManyError.raise_if_any(Muster.backend.submit([job.tap(&:finalize_options)]))
        end

        def perform(run)
          id, name, ids = run.args.values_at("id", "name", "ids")
          batch = run.after.first
          origin = batch.delete_prefix("#{id}/")
          signal_caller(id, name:, origin:, value: read_results(batch, ids))
        rescue Error => e
          raise unless FAILURES.include?(e.code)

          signal_caller(id, name:, origin:, error: { code: e.code, message: e.message })
        end

        private

        def read_results(batch, ids)
          fail_or_snooze_unless_completed(Muster.batch(batch))
          kept = Muster.batch_results(batch).to_h { [_1.id, _1] }
          ids.map { |id| kept[id]&.result.tap { check_not_masked(_1, id) } }
        rescue Error => e
          # A broker whose disk was nearly full has dropped the results, so a retry cannot help.
          e.code == "disk_reserve" ? raise(Error.new(e.message, code: "batch_failed")) : raise
        end

        def fail_or_snooze_unless_completed(batch)
          if batch.lost.positive? || batch.state == "failed"
            raise Error.new("a job of batch #{batch.name} was cancelled, expired or deleted",
                            code: "batch_failed")
          end
          raise Snooze, "1m" unless batch.state == "completed" # a parked job may be retried
        end

        def check_not_masked(value, id)
          case value
          when Hash then check_not_masked(value.values, id)
          when Array then value.each { check_not_masked(_1, id) }
          when HIDDEN
            raise Error.new("`muster web --hide` masks a key in the result of job #{id}; rename " \
                            "that key", code: "hidden_result")
          end
        end

        def signal_caller(id, **fields)
          Muster.backend.send_signal(id, fields)
          nil
        rescue Error => e
          raise unless OBSOLETE.include?(e.code)
        end
      end
    end
  end
end
