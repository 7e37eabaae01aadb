# frozen_string_literal: true

module Muster
  module Sidekiq
    # The queues and sets of Sidekiq's API. They inherit Sidekiq's own `delete` and `clear`,
    # with all that plugins have added. Those calls end in the methods named *_in_muster.
    module API
      # A job in a queue.
      # @api private
      class JobRecord < ::Sidekiq::JobRecord
        def initialize(job)
          super(API.dump(job))
          @job = job
        end

        def delete_in_muster = Removal.remove(@job)
      end

      # A job in a set. Sidekiq's `delete` passes its value to the set.
      # @api private
      class SortedEntry < ::Sidekiq::SortedEntry
        attr_reader :job

        def initialize(set, job)
          super(set, (job.run_at || job.finished_at).to_f, API.dump(job))
          @job = job
        end

        API.refuse_methods(self, "SortedEntry", %i[reschedule kill retry add_to_queue])
      end

      # What queues and sets share. Each has `jobs`, their usual `state`, and `build_entry`.
      # @api private
      module Listing
        def each = block_given? ? jobs.each { yield build_entry(_1) } : to_enum
        def find_job(jid) = entries_by_jid(jid).first
        def as_json(*) = { name: }

        def scan(pattern, _count = nil, &block)
          pattern = "*#{pattern}*" unless pattern.include?("*")
          entries = Search.candidates(self, pattern).map { build_entry(_1) }
          entries.select { File.fnmatch?(pattern, _1.value) }.to_a.each(&block)
        end

        private

        def entries_by_jid(jid) = Search.by_jid(self, jid).map { build_entry(_1) }
      end

      # A job that waits for its group or its batches is scheduled without a time, and counts here.
      # @api private
      class Queue < ::Sidekiq::Queue
        include Listing

        def size = Stats.new(name).enqueued
        def latency = Stats.new(name).latency
        def paused? = Stats.new(name).paused?
        def state = "ready"
        def jobs(**filter) = blocked(**filter) + list(state, **filter)

        def clear_in_muster
          Removal.remove_all(blocked)
          Muster.api("POST", "jobs/cancel?queue=#{name}&state=ready") if valid?
          true
        end

        private

        def build_entry(job) = JobRecord.new(job)

        # A queue whose name muster would refuse has no jobs.
        def valid? = Options::NAME.match?(name)
        def list(state, **filter) = valid? ? API.list(state, queue: name, **filter) : []

        def blocked(**filter)
          return [].lazy unless Stats.new(name).blocked?

          list("scheduled", blocked: true, **filter).reject(&:run_at)
        end
      end

      # What the three sets have in common.
      # @api private
      module JobSet
        include Listing

        # The set remembers its entries by their values, so that a delete needs no search.
        def initialize = @entries = ObjectSpace::WeakMap.new

        def clear_in_muster = Removal.remove_all(jobs)

        def delete_by_value_in_muster(_name, value)
          entry = @entries[value]
          entry ||= entries_by_jid(JSON.parse(value)["jid"]).find { _1.value == value }
          remove(entry)
        end

        # muster keeps times in milliseconds. Without a match, Sidekiq returns an array.
        def delete_by_jid_in_muster(score, jid)
          entry = entries_by_jid(jid).find { (_1.score - score.to_f).abs <= 0.001 }
          entry ? remove(entry) : []
        end

        private

        def build_entry(job) = SortedEntry.new(self, job).tap { @entries[_1.value] = _1 }
        def retry?(job) = job.failures.positive? || job.meta == Envelope::RETRY_MARK

        # From Sidekiq 7 on, a set returns the number of jobs that it has deleted.
        def remove(entry)
          removed = entry ? Removal.remove(entry.job) : false
          return removed if MAJOR < 7

          removed ? 1 : 0
        end
      end

      # The jobs that wait for their time.
      # @api private
      class ScheduledSet < ::Sidekiq::ScheduledSet
        include JobSet

        def name = "schedule"
        def size = Stats.new.scheduled_size
        def state = "scheduled"

        def jobs(**filter)
          API.list(state, blocked: false, **filter).select { _1.run_at && !retry?(_1) }
        end
      end

      # The jobs that wait for their next attempt.
      # @api private
      class RetrySet < ::Sidekiq::RetrySet
        include JobSet

        def name = "retry"
        def size = Stats.new.retry_size
        def state = "scheduled"

        # A caller's `text` replaces the search for the mark, which `retry?` checks anyway.
        def jobs(**filter)
          marked = API.list(state, text: Envelope::RETRY_MARK, **filter).select { _1.failures < 1 }
          (API.list(state, failing: true, **filter) + marked).select { _1.run_at && retry?(_1) }
        end
      end

      # The parked jobs.
      # @api private
      class DeadSet < ::Sidekiq::DeadSet
        include JobSet

        def name = "dead"
        def size = Stats.new.dead_size
        def state = "parked"
        def jobs(**filter) = API.list(state, **filter)
      end

      sets = [ScheduledSet, RetrySet, DeadSet]
      owners = [::Sidekiq::SortedSet, ::Sidekiq::JobSet, *sets.map(&:superclass)]
      deletes = %i[clear delete_by_value delete_by_jid]
      deletes.each { Originals.divert(_1, *owners) }
      Originals.divert(:clear, ::Sidekiq::Queue)
      Originals.divert(:delete, ::Sidekiq::JobRecord)

      [Queue, *sets].each do |own|
        supported = [:name, *own.instance_methods(false), *Listing.instance_methods]
        refuse_methods(own, own.name[/\w+\z/], Originals.names(own) - supported)
      end
    end
  end
end
