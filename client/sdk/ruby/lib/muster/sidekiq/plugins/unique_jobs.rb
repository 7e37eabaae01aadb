# frozen_string_literal: true

require_relative "unique_jobs/conflicts"
require_relative "unique_jobs/holder"
require_relative "unique_jobs/locking"
require_relative "unique_jobs/reaper"
require_relative "unique_jobs/submits"

module Muster
  module Sidekiq
    module Plugins
      # sidekiq-unique-jobs keeps its locks in Redis. Wherever it would look there for a lock's job,
      # these patches ask muster.
      # @api private
      module UniqueJobs
        # By the name of the gem's class.
        PATCHES = {
          "Locksmith" => Locksmith,
          "Middleware::Server" => ServerMiddleware,
          "Middleware::Client" => ClientMiddleware,
          "OnConflict::Reject" => Reject,
          "OnConflict::Replace" => Replace,
          "Orphans::RubyReaper" => RubyReaper,
          "Orphans::LuaReaper" => LuaReaper
        }.freeze
        # The gem's other names for the lock types that these patches treat specially.
        ALIASES = { while_enqueued: :until_executing, around_perform: :while_executing,
                    while_busy: :while_executing, while_working: :while_executing }.freeze

        class << self
          def check
            return if supported?

            Checks.refuse("sidekiq-unique-jobs #{version}".strip, "version 8.x or #{UNIQUE}")
          end

          def install
            return unless supported?

            PATCHES.each do |name, patch|
              owner = ::SidekiqUniqueJobs.const_get(name)
              Checks.check_methods(owner, *patch.instance_methods)
              owner.prepend(patch)
            end
            Muster.singleton_class.prepend(Submits)
            Push.singleton_class.prepend(FailedPush)
            CONFIG.on(:startup) { Strategies.check_loaded_classes } if Sidekiq.server?
          end

          def active? = (Sidekiq.enabled? || Sidekiq.server?) && !Muster.fake?

          def type_of(payload)
            type = payload["lock"].to_s.to_sym
            ALIASES.fetch(type, type)
          end

          # Returns this thread's Run if it belongs to the payload, rather than to a job that pushes
          # the payload or performs it inline.
          def run_of(payload)
            run = Muster.current_run
            return unless run && active?

            running_jid = stored_fields(run).fetch("jid", run.id)
            run if payload["jid"] == running_jid
          end

          def stored_fields(run)
            return {} unless Job.from_sidekiq?(run.envelope)

            run.envelope["sidekiq"]
          end

          # How the job's last run ended, or nil if this is its first. If muster cannot tell, the
          # answer is the one that lets the job run.
          def previous_outcome(run)
            attempt = Muster.find(run.id).attempts.last
            return unless attempt
            return "lost" if attempt[:code] == "process_died"

            attempt[:outcome]
          rescue Error
            "lost"
          end

          private

          def supported? = version.to_i == 8

          def version
            ::SidekiqUniqueJobs::VERSION if defined?(::SidekiqUniqueJobs::VERSION)
          end
        end
      end
    end
  end
end
