# frozen_string_literal: true

module Muster
  module Sidekiq
    module Plugins
      module UniqueJobs
        # Keeps the reaper from freeing the locks of jobs in muster. If muster cannot be reached,
        # the error ends the reaper's round before it has freed any orphan.
        # @api private
        module RubyReaper
          # A job may move at any moment, so muster is checked both before and after Redis.
          def belongs_to_job?(digest)
            return super unless UniqueJobs.active?

            holders = holders_of(digest)
            linked_jobs = holders.filter_map(&:linked_job)
            return true unless linked_jobs.all?(&:ended?)
            return true if super

            holders.any? { |holder| holder.search || holder.on_its_way? || !holder.current? }
          end

          # A new job may have taken a lock since the reaper looked at it.
          def orphans
            return super unless UniqueJobs.active?

            token_queues = Muster.api("GET", "session")["queues"]
            if token_queues.any?
              raise Error, "the sidekiq-unique-jobs reaper cannot see all jobs; set " \
                           "MUSTER_API_TOKEN to a token with access to all queues"
            end

            super.reject do |digest|
              holders_of(digest).any? { |holder| holder.locked_at > start_time }
            end
          end

          private

          # The reaper deletes a lock together with its runtime lock.
          def holders_of(digest) = Holder.all(digest) + Holder.all("#{digest}:RUN")
        end

        # A script in Redis cannot ask muster.
        # @api private
        module LuaReaper
          def call
            return super unless UniqueJobs.active?

            ::SidekiqUniqueJobs::Orphans::RubyReaper.new(conn).call
          end
        end
      end
    end
  end
end
