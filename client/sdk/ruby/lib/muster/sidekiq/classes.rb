# frozen_string_literal: true

module Muster
  module Sidekiq
    # Finds the class of a job when that job comes, as Sidekiq does. Its applications may have files
    # that cannot be loaded.
    # @api private
    module Classes
      @found = {}

      class << self
        # Whether muster's own jobs are registered. The Railtie resets this at each reload.
        attr_writer :registered

        # Returns the constant, or nil if it cannot be loaded.
        def find(name)
          @found[name] || Sidekiq.settings[:reloader].call { load_constant(name) }
        end

        # Sidekiq gets all jobs except those of classes that use muster's own API.
        def for_sidekiq?(kind, args)
          return true if Envelope.wraps_active_job?(kind, args)

          found = find(kind)
          return true if found.is_a?(ClassMethods)

          may_be_muster_job = found || !Job.from_sidekiq?(args)
          register_muster_jobs if Sidekiq.server? && may_be_muster_job
          !Muster.handlers.key?(kind)
        end

        private

        def load_constant(name)
          constant = Object.const_get(name)
          @found[name] = constant unless reloading?
          constant
        rescue StandardError, ScriptError
          nil
        end

        def reloading? = defined?(Railtie) && !::Rails.application.config.cache_classes

        # Does what a worker without Sidekiq does at its start.
        def register_muster_jobs
          return if @registered

          Sidekiq.settings[:reloader].call do
            Railtie.load_jobs(::Rails.application) if defined?(Railtie)
            Aliases.register
            @registered = true
          end
        end
      end
    end
  end
end
