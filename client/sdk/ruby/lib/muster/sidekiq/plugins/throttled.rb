# frozen_string_literal: true

require_relative "throttled/admission"
require_relative "throttled/backoff"
require_relative "throttled/cooldown"
require_relative "throttled/latency"
require_relative "throttled/requeue"
require_relative "throttled/throttle"

module Muster
  module Sidekiq
    module Plugins
      # Adapts sidekiq-throttled, which checks its limits when Sidekiq fetches a job. The gem still
      # counts in Redis and decides whether a job may start; muster holds back the others.
      # @api private
      module Throttled
        VERSIONS = Gem::Requirement.new(">= 1.4", "< 3.a")

        class << self
          def check
            version = ::Sidekiq::Throttled::VERSION
            return if VERSIONS.satisfied_by?(Gem::Version.new(version))

            Checks.refuse("sidekiq-throttled #{version}",
                          "a supported version (1.4 through 2.x) or #{LIMITS}")
          end

          def loaded? = defined?(::Sidekiq::Throttled::Registry)

          # Returns nil if the class has no throttle.
          def strategy_for(kind)
            ::Sidekiq::Throttled::Registry.get(kind) if loaded?
          end

          # Version 1.4 has no reader for its settings.
          def config = ::Sidekiq::Throttled.instance_variable_get(:@config)

          # Returns if the job may start, and raises an Outcome if not.
          def admit(run, json)
            strategy = strategy_for(run.kind)
            return unless strategy

            throttle = Throttle.new(strategy, json)
            Admission.new(run, throttle).call
          end
        end
      end
    end
  end
end
