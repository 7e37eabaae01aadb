# frozen_string_literal: true

require "sidekiq/api"

module Muster
  module Sidekiq
    # The common calls of Sidekiq's API, on muster's jobs. Sizes count all jobs, but only those of
    # Sidekiq are listed and deleted. The other calls raise, since Redis would answer "no jobs".
    module API
      PAGE = 500 # jobs

      class << self
        def enabled? = Sidekiq.enabled? && !Sidekiq.plain_server?
        def refuse(call) = Checks.refuse("Sidekiq::#{call}", "Muster.api, or muster's page")

        def refuse_methods(owner, label, names)
          names.each { |name| owner.define_method(name) { |*| API.refuse("#{label}##{name}") } }
        end

        # Yields each of Sidekiq's jobs that matches, newest first; with `after`, oldest first.
        def each_job(**filter, &block)
          return to_enum(:each_job, **filter) unless block

          loop do
            jobs = Muster.backend.list_jobs(filter, PAGE)
            jobs.select { Envelope.sidekiq_job?(_1) }.each(&block)
            break if jobs.size < PAGE

            filter[filter.key?(:after) ? :after : :before] = jobs.last.id
          end
        end

        # Calls "cancel", "delete" or "retry" for these jobs.
        def change(action, jobs)
          jobs.each_slice(PAGE) { Muster.api("POST", "jobs/#{action}", { ids: _1.map(&:id) }) }
          true
        end
      end

      # A job in a queue or a set.
      class Entry < ::Sidekiq::SortedEntry
        def initialize(job)
          super(nil, (job.run_at || job.finished_at).to_f,
                JSON.generate(Envelope.build_stored_payload(job)))
          @job = job
        end

        # From Sidekiq 7 on, a set returns the number of jobs that it has deleted.
        def delete
          deleted = change("parked" => "delete", "scheduled" => "cancel", "ready" => "cancel")
          MAJOR >= 7 && @job.state != "ready" ? [deleted].count(true) : deleted
        end

        def retry = change("parked" => "retry", "scheduled" => "run-now")
        alias add_to_queue retry
        API.refuse_methods(self, "SortedEntry", %i[reschedule kill])

        private

        # Returns false if the job has started or ended since it was listed.
        def change(actions_by_state)
          action = actions_by_state[Muster.find(@job.id).state] or return false
          Muster.api("POST", "jobs/#{@job.id}/#{action}") && true
        rescue Error => e
          %w[not_found wrong_state].include?(e.code) ? false : raise
        end
      end

      # The figures of all queues, or of one, as they are when this is made.
      class Stats
        COUNTS = { processed: %w[completed failed], failed: %w[failed], enqueued: %w[ready blocked],
                   dead_size: %w[parked], workers_size: %w[running] }.freeze

        def initialize(queue = nil, rows = Muster.api("GET", "queues"))
          @rows = queue ? rows.select { _1["queue"] == queue } : rows
        end

        COUNTS.each { |name, keys| define_method(name) { @rows.sum { _1.values_at(*keys).sum } } }
        def retry_size = @rows.sum { _1.values_at("failing", "scheduled").min }
        def scheduled_size = @rows.sum { _1["scheduled"] } - retry_size
        def processes_size = ProcessSet.new.size
        def default_queue_latency = Stats.new("default", @rows).latency
        def latency = @rows.map { _1["oldest_waiting_s"] }.max || 0
        def paused? = @rows.any? { _1["paused"] }

        def queues
          sizes = @rows.group_by { _1["queue"] }.transform_values { Stats.new(nil, _1).enqueued }
          sizes.sort_by { |_queue, size| -size }.to_h
        end
      end

      # What queues and sets have in common. A subclass has `jobs`.
      class JobSet
        include Enumerable

        def each = block_given? ? jobs.each { yield Entry.new(_1) } : to_enum
        def clear = API.change("cancel", jobs)

        # muster's search is faster, but finds nothing in args if `muster web` hides any.
        def find_job(jid)
          candidates = jid.to_s.match?(/\A\h{24}\z/) ? jobs(text: jid).chain(jobs) : jobs
          candidates.find { _1.args["sidekiq"].fetch("jid", _1.id) == jid }&.then { Entry.new(_1) }
        end

        def scan(pattern, _count = nil, &block)
          pattern = "*#{pattern}*" unless pattern.include?("*")
          select { File.fnmatch?(pattern, _1.value) }.each(&block)
        end

        private

        def list(state, **filter) = API.each_job(state:, **filter).lazy
      end

      # A job that waits for its group or its batches is scheduled without a time, and counts here.
      class Queue < JobSet
        attr_reader :name

        def initialize(name = "default")
          super()
          @name = name.to_s
        end

        def size = Stats.new(name).enqueued
        def latency = Stats.new(name).latency
        def paused? = Stats.new(name).paused?

        def jobs(**filter)
          return [] unless Options::NAME.match?(name)

          list("scheduled", queue: name, **filter).reject(&:run_at) +
            list("ready", queue: name, **filter)
        end
      end

      # The jobs that wait for their time.
      class ScheduledSet < JobSet
        def name = "schedule"
        def size = Stats.new.scheduled_size
        def jobs(**filter) = list("scheduled", **filter).select { _1.run_at && _1.failures.zero? }
      end

      # The jobs that wait for their next attempt.
      class RetrySet < JobSet
        def name = "retry"
        def size = Stats.new.retry_size
        def retry_all = API.change("retry", jobs)
        def jobs(**filter) = list("scheduled", failing: true, **filter).select(&:run_at)
      end

      # The parked jobs.
      class DeadSet < RetrySet
        def name = "dead"
        def size = Stats.new.dead_size
        def clear = API.change("delete", jobs)
        def jobs(**filter) = list("parked", **filter)
      end

      # The running jobs. muster knows no threads, so the job's ID stands for process and thread.
      class WorkSet
        include Enumerable

        def size = Stats.new.workers_size
        def each(&block) = API.each_job(state: "running").map { build_row(_1) }.reverse.each(&block)

        private

        def build_row(job)
          payload = Envelope.build_stored_payload(job)
          work = { "queue" => job.queue, "run_at" => job.started_at.to_i,
                   "payload" => MAJOR >= 7 ? JSON.generate(payload) : payload }
          work = ::Sidekiq::Work.new(job.id, job.id, work) if defined?(::Sidekiq::Work)
          [job.id, job.id, work]
        end
      end

      # A worker that runs Sidekiq's jobs.
      class Process < ::Sidekiq::Process
        KEYS = { "name" => "identity", "host" => "hostname", "pid" => "pid", "queues" => "queues",
                 "slots" => "concurrency", "running" => "busy" }.freeze

        def initialize(worker)
          quiet = worker["drained"] || worker["state"] == "draining"
          fields = worker.slice(*KEYS.keys).transform_keys(KEYS)
          super(fields.merge("beat" => Time.now.to_f, "quiet" => quiet.to_s))
        end

        def [](key) = super || API.refuse("Process#[#{key.inspect}]")
        def queues = self["queues"]
        API.refuse_methods(self, "Process", %i[quiet! stop! dump_threads])
      end

      # The workers that take any kind of job, as `sidekiq` does.
      class ProcessSet
        include Enumerable

        def initialize(*) = nil
        def size = count
        def total_concurrency = sum { _1["concurrency"] }

        def each(&block)
          workers = Muster.api("GET", "workers").select { _1["kinds"].include?("*") }
          workers.uniq { _1["name"] }.map { Process.new(_1) }.each(&block)
        end
      end

      # Makes `new` return the class of the same name in this module.
      module Redirect
        def new(...)
          return super(...) unless API.enabled?

          REPLACEMENTS.fetch(self) { API.refuse(name.to_s.delete_prefix("Sidekiq::")) }.new(...)
        end
      end

      # Sidekiq::Queue.all
      module AllQueues
        def all = API.enabled? ? Stats.new.queues.keys.sort.map { new(_1) } : super
      end

      REPLACEMENTS = %i[Stats Queue ScheduledSet RetrySet DeadSet WorkSet ProcessSet].to_h do |name|
        original = ::Sidekiq.const_get(name)
        own = const_get(name)
        refuse_methods(own, name, original.instance_methods - own.instance_methods)
        [original, own]
      end.freeze

      [*REPLACEMENTS.keys, ::Sidekiq::Stats::History].each { _1.singleton_class.prepend(Redirect) }
      ::Sidekiq::Queue.singleton_class.prepend(AllQueues)
    end
  end
end
