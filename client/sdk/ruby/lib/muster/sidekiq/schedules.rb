# frozen_string_literal: true

require_relative "../active_job/envelope"
require_relative "schedule_file"
require_relative "schedule_timing"

module Muster
  module Sidekiq
    # Gives the file of sidekiq-cron or sidekiq-scheduler to muster's scheduler.
    module Schedules
      KEYS = %w[name class klass cron every interval args queue retry description status enabled
                rails_env active_job].freeze
      GEMS = { "Sidekiq::Cron" => "sidekiq-cron", "SidekiqScheduler" => "sidekiq-scheduler" }.freeze
      JSON_TEXT = /\A\s*([\[{"]|(-?[\d.]+|true|false|null)\s*\z)/ # only sidekiq-cron would parse it

      class << self
        # Makes the file's schedules the only ones of the set. `timezone` is for cron lines that
        # name none. If an entry is wrong, nothing changes.
        def sync(path, timezone:, set: File.basename(path), allow_empty: false)
          GEMS.each { |constant, gem| refuse_gem(gem) if Plugins.loaded?(constant) }

          file = ScheduleFile.new(path)
          entries = file.entries.map { |name, entry| convert(name, entry, timezone) }
          check_unique_names(entries.map(&:first))

          GEMS.each { |constant, gem| Plugins.on_load(constant) { refuse_gem(gem) } }
          Muster.sync_schedules(set, entries.to_h, allow_empty: allow_empty || !file.enabled?)
        rescue StandardError, ScriptError => e
          code = e.is_a?(Error) ? e.code : "invalid"
          raise Error.new("#{path}: #{e.message}", code:)
        end

        private

        def refuse_gem(gem)
          raise Error, "using both #{gem} and Muster::Sidekiq::Schedules.sync would run each " \
                       "job twice; remove #{gem} or the call to `sync`"
        end

        def check_unique_names(names)
          duplicate, _count = names.tally.find { |_name, count| count > 1 }
          raise Error, "duplicate schedule name #{duplicate}; names must be unique" if duplicate
        end

        def check_keys(entry)
          unknown = entry.keys - KEYS
          return if unknown.empty?

          raise Error, "unsupported key `#{unknown.first}` (supported keys: #{KEYS.join(", ")})"
        end

        # As with those gems, a run that waits for its retry does not hold back the next ones.
        def convert(name, entry, timezone)
          check_keys(entry)
          job_class = Object.const_get(entry["class"] || entry["klass"] || name)
          job = build_submission(job_class, entry)

          schedule = {
            kind: job.kind,
            args: job.args,
            **job.options,
            **ScheduleTiming.convert(entry, timezone),
            overlap: "allow",
            paused: paused?(entry),
            description: entry["description"]
          }
          [name.tr(" ", "-"), schedule]
        rescue Error, NameError, TypeError => e
          first_line = e.message[/.*/]
          raise Error, "schedule #{name}: #{first_line}"
        end

        def paused?(entry)
          status = entry["status"] || "enabled"
          enabled = status == "enabled" && entry.fetch("enabled", true)
          !enabled || !for_this_environment?(entry)
        end

        def for_this_environment?(entry)
          return true if entry["rails_env"].nil?

          environments = entry["rails_env"].to_s.scan(/[\w-]+/)
          environments.include?(Sidekiq.environment)
        end

        def build_submission(job_class, entry)
          args = read_args(entry["args"])
          payload = build_payload(job_class, args, entry)
          return build_muster_submission(job_class, args, entry) unless payload

          Envelope.build_submission(payload.merge(entry.slice("retry")))
        end

        def read_args(value)
          return value if value.is_a?(Array)

          Checks.refuse("passing args as a JSON string", "a YAML list") if value in JSON_TEXT
          [value].compact
        end

        # Returns nil if Sidekiq does not run the class.
        def build_payload(job_class, args, entry)
          adapter = job_class.queue_adapter_name if job_class.respond_to?(:queue_adapter_name)

          if adapter == "sidekiq"
            wrap_active_job(job_class.new(*args), entry["queue"])
          elsif job_class.is_a?(ClassMethods)
            job_class.muster_payload(args).merge(entry.slice("queue").compact)
          end
        end

        def build_muster_submission(job_class, args, entry)
          unless job_class.respond_to?(:muster_submission)
            raise Error, "#{job_class} is not a job class"
          end

          if entry.key?("retry")
            Checks.refuse("the `retry` key for #{job_class}", "muster_options in that class")
          end

          options = { queue: entry["queue"] }.compact
          job_class.muster_submission(args, **options)
        end

        def wrap_active_job(job, queue)
          job.queue_name = job.class.queue_name_from_part(queue) if queue
          wrapper = job.class.queue_adapter.class::JobWrapper

          {
            **wrapper.get_sidekiq_options,
            **job.class.try(:get_sidekiq_options).to_h,
            "class" => wrapper.name,
            "wrapped" => job.class.name,
            "queue" => job.queue_name,
            "args" => [job.serialize.except(*ActiveJob::Envelope::PER_SUBMIT_FIELDS)]
          }
        end
      end
    end
  end
end
