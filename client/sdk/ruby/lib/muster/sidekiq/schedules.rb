# frozen_string_literal: true

require "erb"
require "yaml"
require_relative "../active_job/envelope"

module Muster
  module Sidekiq
    # Gives the file of sidekiq-cron or sidekiq-scheduler to muster's scheduler.
    module Schedules
      KEYS = %w[name class klass cron every interval args queue retry description status enabled
                rails_env active_job].freeze
      GEMS = { "Sidekiq::Cron" => "sidekiq-cron", "SidekiqScheduler" => "sidekiq-scheduler" }.freeze
      BEFORE_ZONE = %r{\s+(?=[A-Z][a-z]*[A-Z]?/[A-Z]|UTC\z)}
      UNIT = /\s*(?=(.))(?:second|minute|hour|day)s?\s*/

      class << self
        # Makes the file's schedules the only ones of the set that is named after the file.
        # `timezone` is for cron lines that name none. If an entry is wrong, nothing changes.
        def sync(path, timezone:)
          GEMS.each do |constant, gem|
            raise Error, "remove #{gem}, or each job runs twice" if Object.const_defined?(constant)
          end
          entries = read_entries(path).to_h do |name, old|
            [name.gsub(%r{[^\w.:/-]+}, "-"), convert(name, old, timezone)]
          end
          Muster.sync_schedules(File.basename(path), entries)
        rescue Error, Psych::Exception, SystemCallError => e
          raise Error.new("#{path}: #{e.message}", code: e.is_a?(Error) ? e.code : "invalid")
        end

        private

        def read_entries(path)
          text = ERB.new(read_text(path), trim_mode: "-").result
          all = Values.copy(YAML.safe_load(text, permitted_classes: [Symbol], aliases: true))
          all = all.to_h { [_1["name"].to_s, _1] } if all.is_a?(Array) && all.all?(Hash)
          [Sidekiq.environment, "scheduler", "schedule"].each { all = descend(all, _1) }
          return all if all.is_a?(Hash) && all.values.all?(Hash)

          raise Error, "found no schedules; write each as NAME: {cron: ..., class: ...}"
        end

        def read_text(path)
          text = File.read(path, mode: "rb:BOM|UTF-8")
          raise Error, "it is not UTF-8; save it in that encoding" unless text.valid_encoding?

          text.encode("UTF-8")
        end

        # In sidekiq.yml, an environment's section only overrides the keys that it has.
        def descend(all, key)
          return all unless all.is_a?(Hash) && all[key].is_a?(Hash)

          key == "schedule" ? all[key] : all.slice("scheduler", "schedule").merge(all[key])
        end

        # As with those gems, a run that waits for its retry does not hold back the next ones.
        def convert(name, old, timezone)
          (old.keys - KEYS).each { Checks.refuse("the key #{_1}", "only #{KEYS.join(", ")}") }
          job = build_submission(Object.const_get(old["class"] || old["klass"] || name), old)
          { kind: job.kind, args: job.args, **job.options, **timing(old, timezone),
            overlap: "allow", paused: paused?(old), description: old["description"] }
        rescue Error, NameError, TypeError, JSON::ParserError => e
          raise Error, "schedule #{name}: #{e.message}"
        end

        def timing(old, timezone)
          cron, every, interval = old.values_at("cron", "every", "interval").map do |value|
            time, *options = Array(value)
            Checks.refuse("the option #{options.first}", "only a time") if options.any?
            time&.to_s
          end
          cron, zone = cron&.split(BEFORE_ZONE)
          every = (every || interval)&.gsub(UNIT, '\1')
          { cron:, timezone: cron && (zone || timezone), every: }
        end

        def paused?(old)
          environments = old["rails_env"]&.to_s&.scan(/[\w-]+/) || [Sidekiq.environment]
          old["status"] == "disabled" || old["enabled"] == false ||
            !environments.include?(Sidekiq.environment)
        end

        def build_submission(job, old)
          args = old["args"].is_a?(Array) ? old["args"] : [old["args"]].compact
          payload = if job.respond_to?(:queue_adapter_name) && job.queue_adapter_name == "sidekiq"
                      wrap_active_job(job.new(*args), old["queue"])
                    elsif job.is_a?(ClassMethods)
                      job.muster_payload(args).merge(old.slice("queue").compact)
                    end
          return Envelope.build_submission(payload.merge(old.slice("retry"))) if payload
          raise Error, "#{job} is not a job" unless job.respond_to?(:muster_submission)

          job.muster_submission(args, **{ queue: old["queue"] }.compact)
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
