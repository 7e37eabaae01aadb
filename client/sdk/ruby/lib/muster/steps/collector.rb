# frozen_string_literal: true

module Muster
  class Steps
    # The job that sends the results of a call to the caller, as a signal. The workers of all
    # libraries run it for each other, without the application's hooks.
    module Collector
      KIND = "muster.collect"
      HIDDEN = "[hidden]"
      # The defaults of its queue must not end it, or the caller would wait forever.
      OPTIONS = { run_if: :ended, expires_in: "3650d", total_timeout: "3650d",
                  max_attempts: 1000 }.freeze
      # The call has no results to return.
      FAILURES = %w[batch_failed hidden_result invalid_result too_big].freeze
      # The caller no longer waits.
      OBSOLETE = %w[wrong_state too_late key_conflict not_found gone].freeze

      class << self
        def submit(args, queue, batch)
          job = Submission.new(KIND, args, { queue:, after: batch, expect: args[:ids].size,
                                             idempotency_key: batch, **OPTIONS })
          SubmitManyError.check(Muster.backend.submit([job.tap(&:seal)]))
        end

        def perform(run)
          id, name, ids = run.args.values_at("id", "name", "ids")
          batch = run.after.first
          origin = batch.delete_prefix("#{id}/")
          signal(id, name:, origin:, value: results(batch, ids))
        rescue Error => e
          raise unless FAILURES.include?(e.code)

          signal(id, name:, origin:, error: { code: e.code, message: e.message })
        end

        private

        def results(batch, ids)
          check_batch(Muster.batch(batch))
          kept = Muster.batch_results(batch).to_h { [_1.id, _1] }
          ids.map { |id| kept[id]&.result.tap { check_visible(_1, id) } }
        rescue Error => e
          # A broker whose disk was nearly full has dropped the results, so a retry cannot help.
          e.code == "disk_reserve" ? raise(Error.new(e.message, code: "batch_failed")) : raise
        end

        def check_batch(batch)
          if batch.lost.positive? || batch.state == "failed"
            raise Error.new("a job of batch #{batch.name} was cancelled, expired or deleted",
                            code: "batch_failed")
          end
          raise Snooze, "1m" unless batch.state == "completed" # a parked job may be retried
        end

        def check_visible(value, id)
          case value
          when Hash then check_visible(value.values, id)
          when Array then value.each { check_visible(_1, id) }
          when HIDDEN
            raise Error.new("`muster web --hide` masks a key in the result of job #{id}; rename " \
                            "that key", code: "hidden_result")
          end
        end

        def signal(id, **fields)
          Muster.backend.send_signal(id, fields)
          nil
        rescue Error => e
          raise unless OBSOLETE.include?(e.code)
        end
      end
    end
  end
end
