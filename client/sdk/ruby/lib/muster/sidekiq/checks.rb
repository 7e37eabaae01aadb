# frozen_string_literal: true

module Muster
  module Sidekiq
    # Refuses what would seem to work on muster, and would not.
    # @api private
    module Checks
      VERSIONS = Gem::Requirement.new(">= 6.4", "< 9.a")
      UPDATE_ADVICE = "update the muster-jobs gem, or remove `require \"muster/sidekiq\"`"
      COMMAND = "`muster up -- bundle exec sidekiq`"

      class << self
        def refuse(what, instead)
          raise Error, "muster does not support #{what}; use #{instead} instead"
        end

        def check_version
          return if VERSIONS.satisfied_by?(Gem::Version.new(::Sidekiq::VERSION))

          raise Error, "muster/sidekiq requires Sidekiq 6.4 through 8.x, but found " \
                       "#{::Sidekiq::VERSION}; use a supported version, #{UPDATE_ADVICE}"
        end

        # Checks that Sidekiq has the internal methods that muster calls or replaces.
        def check_methods(owner, *names)
          missing = names - owner.instance_methods - owner.private_instance_methods
          return if missing.empty?

          raise Error, "muster/sidekiq requires #{owner}##{missing.first}, which is not " \
                       "available in Sidekiq #{::Sidekiq::VERSION}; #{UPDATE_ADVICE}"
        end

        # Plugins are checked before the :startup hooks, in which they begin their work, and again
        # afterwards, since a hook may load one.
        def check_at_startup
          startup_hooks = Sidekiq.settings[:lifecycle_events][:startup]
          startup_hooks.unshift(-> { check_server })

          Muster.before_work do
            if UNDER_MUSTER
              Plugins.check
            else
              warn "muster: this worker is not running Sidekiq; to process Sidekiq jobs, " \
                   "run #{COMMAND}"
            end
          end
        end

        private

        def check_server
          Plugins.check if Sidekiq.enabled? || UNDER_MUSTER
          return if Sidekiq.enabled? == UNDER_MUSTER

          command = UNDER_MUSTER ? "`sidekiq` directly or unset MUSTER_SIDEKIQ" : COMMAND
          warn "muster: this process will not receive new jobs; to handle them, run #{command}"
        end
      end
    end
  end
end
