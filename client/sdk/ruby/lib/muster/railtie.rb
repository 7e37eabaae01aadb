# frozen_string_literal: true

require_relative "after_commit"

module Muster
  # Connects Muster with a Rails application. See docs/rails.md.
  class Railtie < ::Rails::Railtie
    # A hook that runs jobs as Rails runs requests.
    module Executor
      def self.run(_run)
        outcome = nil
        ::Rails.application.reloader.wrap do
          yield
        rescue Outcome => e
          outcome = e # the executor would report it as an error
          ::Rails.try(:error)&.report(e.cause || e, handled: false) if e.is_a?(Park)
        end
        raise outcome if outcome
      end
    end

    # The size of the connection pool in the database.yml that Rails generates.
    Muster.config.slots = ENV.fetch("RAILS_MAX_THREADS", "").to_i.nonzero? || 5

    ActiveSupport.on_load(:active_job) { require "muster/active_job" }
    ActiveSupport.on_load(:active_record) { Muster.after_commit = AfterCommit }

    # From Rails 7.2 on, the test helpers would use the application's adapter, and refuse it.
    initializer "muster.test_adapter", before: "active_job.set_configs" do |app|
      settings = app.config.try(:active_job)
      settings.queue_adapter = :test if ::Rails.env.test? && settings&.queue_adapter == :muster
    end

    Muster.before_work do
      app = ::Rails.application
      app.eager_load!
      app.reloader.to_prepare { app.eager_load! } # plain jobs register when they are loaded
      ActiveJob.register if defined?(::ActiveJob) && ::ActiveJob::Base
      Muster.config.hooks.unshift(Executor)
    end
  end
end
