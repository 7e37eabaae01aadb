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
          time = job.run_at || job.finished_at
          super(set, time.to_f, API.dump(job))
          @job = job
        end

        def retry = API.enqueue(job.id, job.state)
        alias add_to_queue retry

        API.refuse_methods(self, "SortedEntry", %i[reschedule kill])
      end

      # What queues and sets share. Each has `jobs`, their usual `state`, and `build_entry`.
      # @api private
      module Listing
        def each
          return to_enum unless block_given?

          jobs.each { |job| yield build_entry(job) }
        end

        def find_job(jid) = entries_by_jid(jid).first
        def as_json(*) = { name: }

        def scan(pattern, _count = nil, &block)
          pattern = "*#{pattern}*" unless pattern.include?("*")
          entries = Search.candidates(self, pattern).map { |job| build_entry(job) }
          matches = entries.select { |entry| File.fnmatch?(pattern, entry.value) }
          matches.to_a.each(&block)
        end

        private

        def entries_by_jid(jid)
          Search.by_jid(self, jid).map { |job| build_entry(job) }
        end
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

        def list(state, **filter)
          return [] unless valid?

          API.list(state, queue: name, **filter)
        end

        def blocked(**filter)
          return [].lazy unless Stats.new(name).blocked?

          list("scheduled", blocked: true, **filter)
        end
      end

      # What the three sets have in common.
      # @api private
      module JobSet
        include Listing

        # The set remembers its entries by their values, so that a delete needs no search.
        def initialize
          @entries = ObjectSpace::WeakMap.new
        end

        def clear_in_muster = Removal.remove_all(jobs)

        # The jobs are listed first, since one that fails again may return to the set as a new job.
        def retry_all
          ids = jobs.map(&:id).to_a
          ids.reverse.count { |id| API.enqueue(id, state) }
        end

        def delete_by_value_in_muster(_name, value)
          entry = @entries[value]
          return remove(entry) if entry

          candidates = entries_by_jid(JSON.parse(value)["jid"])
          entry = candidates.find { |candidate| candidate.value == value }
          remove(entry)
        end

        # muster keeps times in milliseconds. Without a match, Sidekiq returns an array.
        def delete_by_jid_in_muster(score, jid)
          candidates = entries_by_jid(jid)
          entry = candidates.find { |candidate| (candidate.score - score.to_f).abs <= 0.001 }
          entry ? remove(entry) : []
        end

        private

        def build_entry(job)
          entry = SortedEntry.new(self, job)
          @entries[entry.value] = entry
          entry
        end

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
          scheduled = API.list(state, blocked: false, **filter)
          scheduled.select { |job| job.run_at && !retry?(job) }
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
          marked = API.list(state, text: Envelope::RETRY_MARK, **filter)
          successors = marked.select { |job| job.failures < 1 }
          failing = API.list(state, failing: true, **filter)
          (failing + successors).select { |job| job.run_at && retry?(job) }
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
      deletes.each { |name| Originals.divert(name, *owners) }
      Originals.divert(:clear, ::Sidekiq::Queue)
      Originals.divert(:delete, ::Sidekiq::JobRecord)

      [Queue, *sets].each do |replacement|
        label = replacement.name.split("::").last
        supported = [:name, *replacement.instance_methods(false), *JobSet.instance_methods]
        refuse_methods(replacement, label, Originals.names(replacement) - supported)
      end
    end
  end
end
