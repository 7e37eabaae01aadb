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
              return false if !UniqueJobs.active? || paused?

              holders = Holder.all(payload["lock_digest"])
              others = holders.reject { |holder| holder.jid == payload["jid"] }
              abandoned = others.select { |holder| abandoned?(holder, payload) }
              abandoned.map(&:release).any?
            rescue Error => e
              @pause = HTTP::Deadline.new(PAUSE)
              ::Sidekiq.logger.warn("muster: cannot check the lock #{payload["lock_digest"]}: #{e}")
              false
            end

            private

            def paused? = @pause && !@pause.over?

            def abandoned?(holder, payload)
              return false unless holder.id

              job = holder.linked_job(limit: TIMEOUT)
              return false if job && !job.ended?
              return false if !job && spans_queues?(payload)

              may_have_completed = !job || job.state == "completed"
              return false if may_have_completed && may_outlast_job?(payload)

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
            token = super(...)
            unless token
              released = AbandonedLocks.release(item)
              token = super(...) if released
            end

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
            token = super
            return token if token

            item["jid"] if has_two_locks && rerun?
          end

          private

          def rerun?
            run = UniqueJobs.run_of(item)
            UniqueJobs.previous_outcome(run) if run
          end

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
            run = UniqueJobs.run_of(payload) if payload["lock"]
            return super unless run && needs_lock?(run, payload)

            client = ::SidekiqUniqueJobs::Middleware::Client.new
            locked = client.call(job.class, payload.dup, queue) { true }
            super if locked
          end

          private

          def needs_lock?(run, payload)
            was_due = run.attempt > 1 || !UniqueJobs.stored_fields(run)["enqueued_at"]
            was_due && !Holder.of(payload) && !interrupted?(run, payload)
          end

          def interrupted?(run, payload)
            return false unless FREED_AT_START.include?(UniqueJobs.type_of(payload))

            outcome = UniqueJobs.previous_outcome(run)
            !outcome.nil? && outcome != "failed"
          end
        end
      end
    end
  end
end
