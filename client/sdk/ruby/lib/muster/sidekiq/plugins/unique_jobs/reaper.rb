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
            return true if holders.filter_map(&:linked_job).any? { !_1.ended? }

            super || holders.any? { _1.search || _1.on_its_way? || !_1.current? }
          end

          # A new job may have taken a lock since the reaper looked at it.
          def orphans
            return super unless UniqueJobs.active?

            if Muster.api("GET", "session")["queues"].any?
              raise Error, "the reaper of sidekiq-unique-jobs cannot see all jobs; set " \
                           "MUSTER_API_TOKEN to a token for all queues"
            end
            super.reject { |digest| holders_of(digest).any? { _1.locked_at > start_time } }
          end

          private

          # The reaper deletes a lock together with its runtime lock.
          def holders_of(digest) = Holder.all(digest) + Holder.all("#{digest}:RUN")
        end

        # A script in Redis cannot ask muster.
        # @api private
        module LuaReaper
          def call
            UniqueJobs.active? ? ::SidekiqUniqueJobs::Orphans::RubyReaper.new(conn).call : super
          end
        end
      end
    end
  end
end
