# frozen_string_literal: true

require "sidekiq/api"
require_relative "search"

module Muster
  module Sidekiq
    # The common calls of Sidekiq's API, on muster's jobs. Sizes count all jobs, but only those of
    # Sidekiq are listed. The other calls raise, since Redis would answer "no jobs".
    module API
      PAGE = 500 # jobs
      REMOVALS = { "parked" => "delete", "scheduled" => "cancel", "ready" => "cancel" }.freeze

      class << self
        def enabled? = Sidekiq.enabled? && !Sidekiq.plain_server?
        def refuse(call) = Checks.refuse("Sidekiq::#{call}", "Muster.api, or muster's page")

        def refuse_methods(owner, label, names)
          names.each { |name| owner.define_method(name) { |*| API.refuse("#{label}##{name}") } }
        end

        # A lazy enumerator of those jobs in a state that are Sidekiq's.
        def list(state, **filter)
          jobs = Enumerator.new { each_job({ state:, **filter }, &_1) }
          jobs.lazy.select { Job.from_sidekiq?(_1.args) }
        end

        # Removes jobs, which all have the same state.
        def remove(jobs)
          jobs.each_slice(PAGE) do |page|
            Muster.api("POST", "jobs/#{REMOVALS[page.first.state]}", { ids: page.map(&:id) })
          end
          true
        end

        private

        # An older muster web or broker refuses `blocked`, so callers check each job for that too.
        def each_job(filter, &block)
          started = false
          Muster.backend.each_job(filter, PAGE) do |job|
            started = true
            yield job
          end
        rescue Error => e
          raise if started || !filter.key?(:blocked) || !%w[invalid unknown_type].include?(e.code)

          each_job(filter.except(:blocked), &block)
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
          return remove if MAJOR < 7 || @job.state == "ready"

          remove ? 1 : 0
        end

        API.refuse_methods(self, "SortedEntry", %i[reschedule kill retry add_to_queue])

        private

        # Returns false if the job has started or ended since it was listed.
        def remove
          action = REMOVALS[Muster.find(@job.id).state] or return false
          Muster.api("POST", "jobs/#{@job.id}/#{action}")
          true
        rescue Error => e
          %w[not_found gone wrong_state].include?(e.code) ? false : raise
        end
      end

      # A snapshot of the figures of all queues, or of one.
      class Stats
        COUNTS = { processed: %w[completed failed], failed: %w[failed], enqueued: %w[ready blocked],
                   dead_size: %w[parked], workers_size: %w[running] }.freeze
        FIGURES = COUNTS.keys + %i[retry_size scheduled_size processes_size default_queue_latency]

        def initialize(queue = nil, rows = Muster.api("GET", "queues"))
          @rows = queue ? rows.select { _1["queue"] == queue } : rows
        end

        COUNTS.each { |name, keys| define_method(name) { @rows.sum { _1.values_at(*keys).sum } } }
        # muster's count of failing jobs includes those whose retry is due, so this may be too high.
        def retry_size = @rows.sum { _1.values_at("failing", "scheduled").min }
        def scheduled_size = @rows.sum { _1["scheduled"] } - retry_size
        def processes_size = ProcessSet.new.size
        def default_queue_latency = Stats.new("default", @rows).latency
        def latency = @rows.map { _1["oldest_waiting_s"] }.max || 0
        def as_json(*) = { "stats" => FIGURES.to_h { [_1.name, send(_1)] } }
        def paused? = @rows.any? { _1["paused"] }
        def blocked? = @rows.any? { _1["blocked"].positive? }

        def queues
          sizes = @rows.group_by { _1["queue"] }.transform_values { Stats.new(nil, _1).enqueued }
          sizes.sort_by { |_queue, size| -size }.to_h
        end
      end

      # What queues and sets have in common. A subclass has `jobs`, and their usual `state`.
      class JobSet
        include Enumerable

        def each = block_given? ? jobs.each { yield Entry.new(_1) } : to_enum
        def clear = API.remove(jobs)
        def as_json(*) = { name: }

        def find_job(jid)
          candidates = Search.candidates(self, jid.to_s)
          candidates.find { _1.args["sidekiq"].fetch("jid", _1.id) == jid }&.then { Entry.new(_1) }
        end

        def scan(pattern, _count = nil, &block)
          pattern = "*#{pattern}*" unless pattern.include?("*")
          entries = Search.candidates(self, pattern).map { Entry.new(_1) }
          entries.select { File.fnmatch?(pattern, _1.value) }.to_a.each(&block)
        end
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
        def state = "ready"
        def jobs(**filter) = blocked(**filter) + list(state, **filter)

        # A cancel by IDs would stop the jobs that start meanwhile.
        def clear
          API.remove(blocked)
          Muster.api("POST", "jobs/cancel?queue=#{name}&state=ready") if valid?
        end

        private

        # A queue whose name muster would refuse has no jobs.
        def valid? = Options::NAME.match?(name)
        def list(state, **filter) = valid? ? API.list(state, queue: name, **filter) : []

        def blocked(**filter)
          return [].lazy unless Stats.new(name).blocked?

          list("scheduled", blocked: true, **filter).reject(&:run_at)
        end
      end

      # The jobs that wait for their time.
      class ScheduledSet < JobSet
        def name = "schedule"
        def size = Stats.new.scheduled_size
        def state = "scheduled"

        def jobs(**filter)
          API.list(state, blocked: false, **filter).select { _1.run_at && _1.failures < 1 }
        end
      end

      # The jobs that wait for their next attempt.
      class RetrySet < JobSet
        def name = "retry"
        def size = Stats.new.retry_size
        def state = "scheduled"
        def jobs(**filter) = API.list(state, failing: true, **filter).select(&:run_at)
      end

      # The parked jobs.
      class DeadSet < JobSet
        def name = "dead"
        def size = Stats.new.dead_size
        def state = "parked"
        def jobs(**filter) = API.list(state, **filter)
      end

      # The running jobs. muster knows no threads, so the job's ID stands for process and thread.
      class WorkSet
        include Enumerable

        def size = Stats.new.workers_size

        # The caller's own job is left out, as in Redis until the next heartbeat.
        def each(&block)
          others = API.list("running").reject { _1.id == Muster.current_run&.id }
          others.to_a.reverse.map { build_row(_1) }.each(&block)
        end

        private

        def build_row(job)
          payload = Envelope.build_stored_payload(job)
          work = { "queue" => job.queue, "run_at" => job.started_at.to_i,
                   "payload" => MAJOR >= 7 ? JSON.generate(payload) : payload }
          work = ::Sidekiq::Work.new(job.id, job.id, work) if defined?(::Sidekiq::Work)
          [job.id, job.id, work]
        end
      end

      # The workers that take any kind of job, as `sidekiq` does.
      class ProcessSet
        include Enumerable

        KEYS = { "host" => "hostname", "queues" => "queues", "slots" => "concurrency",
                 "running" => "busy" }.freeze
        OTHER_KEYS = Hash.new { |_, key| API.refuse("Process#[#{key.inspect}]") }
                         .update("capsules" => nil).freeze

        def initialize(*) = nil
        def size = count

        def each(&block)
          workers = Muster.api("GET", "workers").select { _1["kinds"].include?("*") }
          fields = workers.uniq { _1["name"] }.map { _1.slice(*KEYS.keys).transform_keys(KEYS) }
          fields.map { ::Sidekiq::Process.new(OTHER_KEYS.merge(_1)) }.each(&block)
        end
      end

      # Makes `new` return the class of the same name in this module, or refuse if there is none.
      module Redirect
        def new(...)
          return super(...) unless API.enabled?

          REPLACEMENTS.fetch(self) { API.refuse(name.to_s.delete_prefix("Sidekiq::")) }.new(...)
        end

        def [](identity) = API.enabled? ? API.refuse("ProcessSet[]") : super
      end

      # Sidekiq::Queue.all
      module AllQueues
        def all = API.enabled? ? Stats.new.queues.keys.sort.map { new(_1) } : super
      end

      # sidekiq-status would look for the job to cancel in Redis.
      module Status
        def delete_and_unschedule(*)
          API.enabled? ? Checks.refuse("Sidekiq::Status.cancel", "find_job(jid).delete") : super
        end
      end

      REPLACEMENTS = %i[Stats Queue ScheduledSet RetrySet DeadSet WorkSet ProcessSet].to_h do |name|
        original = ::Sidekiq.const_get(name)
        own = const_get(name)
        refuse_methods(own, name, original.instance_methods - own.instance_methods)
        [original, own]
      end.freeze

      refused = %w[Stats::History Stats::Queues Metrics::Query].filter_map do |name|
        ::Sidekiq.const_get(name, false) if ::Sidekiq.const_defined?(name, false)
      end
      [*REPLACEMENTS.keys, *refused].each { _1.singleton_class.prepend(Redirect) }
      ::Sidekiq::Queue.singleton_class.prepend(AllQueues)
      ::Sidekiq::Status.singleton_class.prepend(Status) if defined?(::Sidekiq::Status)
    end
  end
end
