# frozen_string_literal: true

require "monitor"

module Muster
  module Sidekiq
    # Keeps Sidekiq's heartbeat for exporters and memory limiters. It always sets the process title
    # and fires its events. While Redis answers, it also registers the process and writes metrics.
    # @api private
    module Heartbeat
      # Sidekiq's heartbeat thread outlives the launcher. Without this lock, a last beat could put
      # the process back into the list.
      BEAT = Monitor.new

      # Prepended to Sidekiq::Launcher.
      module Launcher
        def to_data
          data = super
          data.merge("labels" => [*data["labels"], Processes::LABEL])
        end

        # This is Sidekiq's name for the part of a beat that writes to Redis.
        define_method(:❤) do
          if Heartbeat.check_redis
            BEAT.synchronize { super() unless @muster_unregistered }
          else
            fire_event(:heartbeat)
            fire_event(:beat, oneshot: false) if Sidekiq.settings[:lifecycle_events][:beat]
          end
        end

        def clear_heartbeat
          @muster_unregistered = true
          return BEAT.synchronize { super } if RedisProbe.reachable?

          # Sidekiq 6 would write these counts to Redis when the process exits.
          [Processor::PROCESSED, Processor::FAILURE].each(&:reset)
        end
      end

      # Prepended to Sidekiq's ExecutionTracker, whose errors would reach the error tracker.
      module Metrics
        def flush(*)
          super if RedisProbe.reachable?
        end
      end

      class << self
        # Returns whether Redis answers, and reacts if that has changed since the last beat.
        def check_redis
          was_reachable = @reachable
          @reachable = RedisProbe.reachable?
          if @reachable && !was_reachable
            inspect_redis
          elsif was_reachable && !@reachable
            warn "muster: Redis is not responding. Jobs will keep running, but Sidekiq's process " \
                 "list and metrics will not be updated."
          end
          @reachable
        end

        private

        # During a rollback, jobs belong in Redis. The cleanup is a task of the idle poller.
        def inspect_redis
          Sidekiq.on_redis { warn_about_leftover_jobs } if Sidekiq.enabled?
          Sidekiq.on_redis { ::Sidekiq::ProcessSet.new(false).cleanup }
        rescue StandardError => e
          warn "muster: cannot check for jobs left in Redis: #{e.message}"
        end

        def warn_about_leftover_jobs
          counts = { enqueued: ::Sidekiq::Queue.all.sum(&:size),
                     scheduled: ::Sidekiq::ScheduledSet.new.size,
                     retrying: ::Sidekiq::RetrySet.new.size }
          found = counts.filter_map { |state, count| "#{count} #{state}" if count.positive? }
          return if found.empty?

          warn "muster: some jobs are still in Redis (#{found.join(", ")}). muster will not run " \
               "them, and Sidekiq's API will not list them. To move them, run " \
               "`bundle exec muster-from-sidekiq dead.ndjson`."
        end
      end

      Checks.check_methods(::Sidekiq::Launcher, *Launcher.instance_methods)
      ::Sidekiq::Launcher.prepend(Launcher)
      Plugins.on_load("Sidekiq::Metrics::ExecutionTracker") { |tracker| tracker.prepend(Metrics) }
    end
  end
end
