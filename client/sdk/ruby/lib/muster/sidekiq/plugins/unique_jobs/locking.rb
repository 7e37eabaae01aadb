# frozen_string_literal: true

module Muster
  module Sidekiq
    module Plugins
      module UniqueJobs
        # None of the gem's code runs when a job is cancelled on muster's page, or parked after a
        # crash or a timeout. Its lock is freed when another job asks for it.
        # @api private
        module AbandonedLocks
          TIMEOUT = 1 # seconds that a push waits to learn about a lock's job
          PAUSE = 10 # seconds without such lookups after one has failed

          class << self
            # Returns whether any lock was freed.
            def release(payload)
              return false if !UniqueJobs.active? || (@pause && !@pause.over?)

              others = Holder.all(payload["lock_digest"]).reject { _1.jid == payload["jid"] }
              others.select { abandoned?(_1, payload) }.map(&:release).any?
            rescue Error => e
              @pause = HTTP::Deadline.new(PAUSE)
              ::Sidekiq.logger.warn("muster: cannot check the lock #{payload["lock_digest"]}: #{e}")
              false
            end

            private

            def abandoned?(holder, payload)
              return false unless holder.id

              job = holder.linked_job(limit: TIMEOUT)
              return false if job ? !job.ended? : spans_queues?(payload)
              return false if (!job || job.state == "completed") && may_outlast_job?(payload)

              holder.current? && !holder.moved_back? && !holder.search
            end

            # To a token for some queues, a job in any other seems to be gone. Such a lock is left
            # to the reaper, which sees all jobs.
            def spans_queues?(payload) = payload["unique_across_queues"] || payload["retry_queue"]

            def may_outlast_job?(payload)
              UniqueJobs.type_of(payload) == :until_expired || payload["lock_ttl"]
            end
          end
        end

        # The gem takes and frees all locks here.
        # @api private
        module Locksmith
          def lock(...)
            token = super(...) || (super(...) if AbandonedLocks.release(item))
            link_to_run if token
            token
          end

          def execute
            AbandonedLocks.release(item)
            super do
              link_to_run
              yield
            end
          end

          # until_and_while_executing drops a job that cannot give up its first lock. A job that
          # runs again after an interruption has already done so.
          def unlock(*)
            has_two_locks = UniqueJobs.type_of(item) == :until_and_while_executing
            super || (item["jid"] if has_two_locks && rerun?)
          end

          private

          def rerun? = UniqueJobs.run_of(item)&.then { UniqueJobs.previous_outcome(_1) }

          def link_to_run
            run = UniqueJobs.run_of(item)
            Holder.link(item["lock_digest"], item["jid"], run.id) if run
          end
        end

        # On Redis, a scheduled job or a retry passes the client middleware again when it is due,
        # and takes its lock if it has none. On muster, this happens when the job starts.
        # @api private
        module ServerMiddleware
          FREED_AT_START = %i[until_executing until_and_while_executing].freeze

          def call(job, payload, queue, *)
            run = payload["lock"] && UniqueJobs.run_of(payload)
            return super unless run && needs_lock?(run, payload)

            client = ::SidekiqUniqueJobs::Middleware::Client.new
            super if client.call(job.class, payload.dup, queue) { true }
          end

          private

          def needs_lock?(run, payload)
            was_due = run.attempt > 1 || !UniqueJobs.stored_fields(run)["enqueued_at"]
            was_due && !Holder.of(payload) && !interrupted?(run, payload)
          end

          def interrupted?(run, payload)
            FREED_AT_START.include?(UniqueJobs.type_of(payload)) &&
              ![nil, "failed"].include?(UniqueJobs.previous_outcome(run))
          end
        end
      end
    end
  end
end
