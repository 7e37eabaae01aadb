# frozen_string_literal: true

module Muster
  module Sidekiq
    # Finds the class of a job when that job comes, as Sidekiq does. Its applications may have files
    # that cannot be loaded.
    module Classes
      CONSTANT = /\A(::)?[A-Z]\w*(::[A-Z]\w*)*\z/

      @is_sidekiq_job = {} # by the name of a class
      @lock = Mutex.new

      class << self
        # Returns the constant, or nil if it cannot be loaded.
        def find(name)
          Sidekiq.settings[:reloader].call do
            Object.const_get(name)
          rescue StandardError, ScriptError
            nil
          end
        end

        # A class that cannot be loaded is left to Sidekiq, which retries its job, since the next
        # deploy may bring the class.
        def may_be_sidekiq_job?(name)
          @is_sidekiq_job.fetch(name) do
            return false unless CONSTANT.match?(name)

            found = find(name) or return true
            @is_sidekiq_job[name] = found.is_a?(ClassMethods)
          end
        end

        # Does once what a worker without Sidekiq does at its start.
        def register_muster_jobs
          @lock.synchronize do
            @register_muster_jobs ||= Sidekiq.settings[:reloader].call do
              Railtie.load_jobs(::Rails.application) if defined?(Railtie)
              Aliases.register
            end
          end
        end
      end
    end
  end
end
