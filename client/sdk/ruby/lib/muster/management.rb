# frozen_string_literal: true

module Muster
  # The methods of Muster for schedules, lists, signals and the rest of the HTTP API.
  module Management
    def put_schedule(name, schedule)
      backend.put_schedule(check_schedule_name(name), ScheduleEntry.build(name, schedule))
      nil
    end

    # Returns whether the schedule existed.
    def delete_schedule(name) = backend.delete_schedule(check_schedule_name(name))

    # Makes these the only schedules of the set. If one of them is wrong, nothing changes.
    def sync_schedules(set, schedules, allow_empty: false)
      raise Error, "the schedules must be a hash keyed by name" unless schedules.is_a?(Hash)

      entries = schedules.to_h do |name, one|
        [check_schedule_name(name), ScheduleEntry.build(name, one)]
      end
      backend.sync_schedules("app/#{Options.to_name(set, "the set")}", entries, allow_empty)
    end

    def list_queues = backend.list_queues

    # The newest jobs that match. `job` stands for the kind and the queue of its class.
    def list_jobs(job: nil, limit: 100, **filter)
      raise Error, "limit must be a positive integer" unless limit.is_a?(Integer) && limit.positive?
      unless job in nil | OnFailure
        raise Error, "the job filter must be a job class; use `kind:` to filter by name"
      end
      if filter.slice(:after, :since, :until).compact.any?
        raise Error, "the :after, :since and :until filters are only available through Muster.api"
      end

      keys = filter.slice(:unique_key, :idempotency_key, :group_key, :batch)
      keys.each { |name, key| filter[name] = Options.to_key(key, name) } # nil would match any job
      filter.merge!(kind: job.muster_kind, queue: job.muster_queue(filter[:queue])) if job
      backend.to_enum(:each_job, filter.compact, limit).first(limit)
    end

    # Gives `value` to the job's `wait` for this name. Returns when the signal is stored: true, or
    # false if the job already had it. Returns nil if it waits for a commit. Other keywords are the
    # value, as a hash without braces.
    def send_signal(id, name, value = (bare = true), after_commit: nil, **hash)
      raise ArgumentError, "unknown keywords: #{hash.keys.join(", ")}" unless bare || hash.empty?

      name = StepName.check(name)
      value = Values.check(hash.empty? ? value : hash, "step #{name}: the value")
      return if Muster.after_commit&.defer_signal(id, name, value, after_commit)

      !backend.send_signal(id, { name:, value: })
    end

    # Calls a route below /v1, and returns its JSON. A POST that may have arrived is not repeated.
    def api(method, path, body = nil, token: nil)
      route = path.to_s.b.sub(%r{\A/?(v1/)?}, "")
      if route.match?(%r{[^!-~]|\A([^?]*/)?(\.|%2e){2}([/?]|\z)}i)
        raise Error, "invalid API path #{path.inspect}; expected a path " \
                     "such as queues/mail/pause, with special characters percent-encoded"
      end
      backend.api(method.to_s.upcase, route, body && Values.dump(body, "the body"), token:)
    end

    private

    def check_schedule_name(name) = Options.to_name(name, "the schedule name")
  end
end
