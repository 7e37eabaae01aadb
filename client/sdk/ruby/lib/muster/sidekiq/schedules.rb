# frozen_string_literal: true

require_relative "../active_job/envelope"
require_relative "schedule_file"

module Muster
  module Sidekiq
    # Gives the file of sidekiq-cron or sidekiq-scheduler to muster's scheduler.
    module Schedules
      KEYS = %w[name class klass cron every interval args queue retry description status enabled
                rails_env active_job].freeze
      GEMS = { "Sidekiq::Cron" => "sidekiq-cron", "SidekiqScheduler" => "sidekiq-scheduler" }.freeze
      # The space before the time zone in `0 9 * * MON Asia/Tokyo`.
      BEFORE_ZONE = /\s+(?!(?i:sun|mon|tue|wed|thu|fri|sat))(?=[A-Z+-]\S+\z)/
      ALL_DAYS = %r{(?<=\s)(1-31|\*/1)(?=(\s+\S+){2}\z)} # those gems read these as `*`
      JSON_TEXT = /\A\s*([\[{"]|(-?[\d.]+|true|false|null)\s*\z)/ # only sidekiq-cron would parse it
      UNIT = /\s*(?=(.))(?:second|minute|hour|day)s?\s*/ # makes `5m` of `5 minutes`

      class << self
        # Makes the file's schedules the only ones of the set. `timezone` is for cron lines that
        # name none. If an entry is wrong, nothing changes.
        def sync(path, timezone:, set: File.basename(path), allow_empty: false)
          GEMS.each { |constant, gem| refuse_gem(gem) if Plugins.loaded?(constant) }
          file = ScheduleFile.new(path)
          entries = file.entries.map { |name, entry| convert(name, entry, timezone) }
          twice, = entries.map(&:first).tally.find { |_name, count| count > 1 }
          raise Error, "two schedules have the name #{twice}; rename one" if twice

          GEMS.each { |constant, gem| Plugins.on_load(constant) { refuse_gem(gem) } }
          Muster.sync_schedules(set, entries.to_h, allow_empty: allow_empty || !file.enabled?)
        rescue StandardError, ScriptError => e
          raise Error.new("#{path}: #{e.message}", code: e.is_a?(Error) ? e.code : "invalid")
        end

        private

        def refuse_gem(gem)
          raise Error, "remove #{gem} or the call to Muster::Sidekiq::Schedules.sync; with both, " \
                       "each job runs twice"
        end

        # As with those gems, a run that waits for its retry does not hold back the next ones.
        def convert(name, entry, timezone)
          (entry.keys - KEYS).each { Checks.refuse("the key #{_1}", "only #{KEYS.join(", ")}") }
          job = build_submission(Object.const_get(entry["class"] || entry["klass"] || name), entry)
          [name.tr(" ", "-"),
           { kind: job.kind, args: job.args, **job.options, **timing(entry, timezone),
             overlap: "allow", paused: paused?(entry), description: entry["description"] }]
        rescue Error, NameError, TypeError => e
          raise Error, "schedule #{name}: #{e.message[/.*/]}"
        end

        def timing(entry, timezone)
          cron, every, interval = entry.values_at("cron", "every", "interval").map do |value|
            time, *options = Array(value)
            Checks.refuse("the option #{options.first}", "only a time") if options.any?
            time&.to_s
          end
          cron, zone = cron&.split(BEFORE_ZONE)
          every = (every || interval)&.gsub(UNIT, '\1')&.sub(/\d\z/, '\0s')
          { cron: cron&.sub(ALL_DAYS, "*"), timezone: cron && (zone || timezone), every: }
        end

        def paused?(entry)
          environments = entry["rails_env"]&.to_s&.scan(/[\w-]+/) || [Sidekiq.environment]
          (entry["status"] || "enabled") != "enabled" || !entry.fetch("enabled", true) ||
            !environments.include?(Sidekiq.environment)
        end

        def build_submission(job, entry)
          args = entry["args"].is_a?(Array) ? entry["args"] : [entry["args"]].compact
          Checks.refuse("args as JSON in a string", "a list") if entry["args"] in JSON_TEXT
          payload = if job.respond_to?(:queue_adapter_name) && job.queue_adapter_name == "sidekiq"
                      wrap_active_job(job.new(*args), entry["queue"])
                    elsif job.is_a?(ClassMethods)
                      job.muster_payload(args).merge(entry.slice("queue").compact)
                    end
          return Envelope.build_submission(payload.merge(entry.slice("retry"))) if payload
          raise Error, "#{job} is not a job" unless job.respond_to?(:muster_submission)

          Checks.refuse("retry for #{job}", "its muster_options") if entry.key?("retry")
          job.muster_submission(args, **{ queue: entry["queue"] }.compact)
        end

        def wrap_active_job(job, queue)
          job.queue_name = job.class.queue_name_from_part(queue) if queue
          wrapper = job.class.queue_adapter.class::JobWrapper
          { **wrapper.get_sidekiq_options, **job.class.try(:get_sidekiq_options).to_h,
            "class" => wrapper.name, "wrapped" => job.class.name, "queue" => job.queue_name,
            "args" => [job.serialize.except(*ActiveJob::Envelope::PER_SUBMIT_FIELDS)] }
        end
      end
    end
  end
end
