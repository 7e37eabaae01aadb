# frozen_string_literal: true

module Muster
  module Sidekiq
    module Plugins
      module Throttled
        # On Redis, a queue's latency includes the time that a job has been throttled. muster's own
        # figure leaves out holds, and starts again whenever a job is requeued.
        # @api private
        module Latency
          class << self
            # Returns the age of the oldest job in a row of GET /v1/queues, if it has a throttle.
            def of(row)
              return 0 unless Throttled.loaded? && row["ready"].positive?

              filter = { queue: row["queue"], state: "ready", after: API::FIRST_ID }
              job = Muster.backend.to_enum(:each_job, filter, 1).first
              return 0 unless job && Throttled.strategy_for(job.kind)

              Time.now - enqueued_at(job)
            end

            private

            # Nothing records when a scheduled job or a retry first became due.
            def enqueued_at(job)
              was_due = Job.from_sidekiq?(job.args) && job.args["sidekiq"]["enqueued_at"]
              return job.created_at if was_due && job.attempts.empty?

              job.run_at
            end
          end
        end
      end
    end
  end
end
