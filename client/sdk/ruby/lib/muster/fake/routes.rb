# frozen_string_literal: true

module Muster
  class Fake
    # The fake's version of Client::Routes. Schedules are kept, and never run.
    # @api private
    module Routes
      FILTERS = %i[kind queue state group_key batch unique_key idempotency_key before].freeze

      # The entries of the schedules, by name.
      def schedules = @schedules.transform_values(&:last)

      # Always raises, since the fake cannot answer arbitrary routes.
      def api(*, **)
        raise Error, "the fake backend has no HTTP API; stub Muster.api in this test"
      end

      def put_schedule(name, entry)
        check_owner(name, "app")
        @schedules[name] = ["app", entry]
      end

      def delete_schedule(name)
        check_owner(name, "app")
        !@schedules.delete(name).nil?
      end

      def sync_schedules(source, entries, allow_empty)
        deleted = @schedules.select { |_, (owner)| owner == source }.keys - entries.keys
        if entries.empty? && deleted.any? && !allow_empty
          raise Error, "syncing an empty set would delete all schedules from source #{source}; " \
                       "pass `allow_empty: true` to confirm"
        end

        entries.each_key { check_owner(_1, source) }
        @schedules = @schedules.except(*deleted).merge(entries.transform_values { [source, _1] })
        { "schedules" => entries.keys, "deleted" => deleted }
      end

      def list_queues
        all.group_by(&:queue).sort.map do |queue, jobs|
          states = jobs.map { blocked?(_1) ? :blocked : _1.state.to_sym }
          counts = QUEUE_COUNTS.to_h { [_1, states.count(_1)] }
          QueueInfo.new(queue:, paused: false, oldest_waiting_s: 0.0, **counts)
        end
      end

      def each_job(filter, _page_size, &block)
        unknown = (filter.keys - FILTERS).join(", ")
        raise Error, "the fake backend cannot filter jobs by #{unknown}" unless unknown.empty?

        jobs = all.reverse.select { _1.matches?(filter) }
        jobs.uniq!(&:queue) if filter[:idempotency_key] # a freed key finds only its latest job
        (filter[:unique_key] ? jobs.reject(&:ended?).first(1) : jobs).each(&block)
      end

      private

      def blocked?(job) = job.waiting || (job.state == "ready" && !first_in_group(job).equal?(job))

      def check_owner(name, source)
        owner, = @schedules.fetch(name, [source])
        return if owner == source

        raise Error.new("schedule #{name} belongs to another source (#{owner})", code: "owned")
      end
    end
  end
end
