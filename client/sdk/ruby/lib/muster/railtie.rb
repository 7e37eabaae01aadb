# frozen_string_literal: true

require_relative "after_commit"

module Muster
  # Connects Muster with a Rails application. See docs/rails.md.
  # @api private
  class Railtie < ::Rails::Railtie
    # A hook that runs jobs as Rails runs requests.
    module Executor
      def self.run(run)
        return yield if run.sidekiq_job?

        raised = nil
        ::Rails.application.reloader.wrap do
          yield
        rescue Exception => e # rubocop:disable Lint/RescueException
          raised = e # bypasses the executor, whose reporting differs between versions of Rails
          run.failure(e)&.then { ::Rails.try(:error)&.report(_1, handled: false) }
        end
        raise raised if raised
      end
    end

    # The default for slots is the size of the connection pool in Rails's generated database.yml.
    Muster.config.slots = ENV.fetch("RAILS_MAX_THREADS", "").to_i.nonzero? || 5

    Muster.booting = true
    config.after_initialize do
      Muster.booting = false
      Muster.start_spool
      if File.basename($PROGRAM_NAME) == "sidekiq" && ENV.key?("MUSTER_CHANNEL") && !Muster.sidekiq
        abort 'muster: add `require "muster/sidekiq"` to config/initializers/muster.rb'
      end
    end

    ActiveSupport.on_load(:active_job) { require "muster/active_job" }
    ActiveSupport.on_load(:active_record) { Muster.after_commit = AfterCommit }

    # Tests get the :test adapter, since from Rails 7.2 on their helpers would use ours, and refuse
    # it. This waits until Active Job is loaded, because the setting may change until then.
    initializer "muster.test_adapter", before: "active_job.set_configs" do |app|
      ActiveSupport.on_load(:active_job) do
        settings = app.config.try(:active_job) if ::Rails.env.test?
        settings.queue_adapter = :test if settings&.queue_adapter in :muster | "muster"
      end
    end

    Muster.before_work do
      app = ::Rails.application
      if Muster.sidekiq&.server?
        app.reloader.to_prepare { Muster::Sidekiq::Classes.registered = false }
      else
        load_jobs(app)
        follow_reloads(app)
      end
      warn_of_small_pool if defined?(::ActiveRecord::Base)
      Muster.config.hooks.unshift(Executor)
    end

    def self.load_jobs(app)
      app.eager_load!
      ActiveJob.register if defined?(::ActiveJob) && ::ActiveJob::Base
    end

    def self.follow_reloads(app)
      app.reloader.to_prepare { app.eager_load! } # plain jobs register when they are loaded
      pretest_reloads_in_fork(app) if DevSources.wanted?
    end

    # Under `muster dev`, the previous version runs while the new one does not start. Rails cannot
    # undo a reload, so a child tries it first.
    def self.pretest_reloads_in_fork(app)
      changed = app.reloader.check
      app.reloader.check = lambda do
        changed.call && Process.wait2(fork { exit_with_reload_status(app) }).last.success?
      end
    end

    def self.exit_with_reload_status(app)
      ::Rails.autoloaders.main.reload
      app.eager_load!
      exit!(true)
    ensure
      exit!(false)
    end

    def self.warn_of_small_pool
      slots = ENV.fetch("MUSTER_SLOTS", "").to_i.nonzero? || Muster.config.slots
      own = ENV.fetch("MUSTER_QUEUE_SLOTS", "").scan(/=(\d+)/).flatten.map(&:to_i)
      slots += (own.any? ? own : Muster.config.queue_slots.values).sum
      pool = AfterCommit.pools.find { _1.size && _1.size < slots } or return
      warn "muster: the connection pool for database #{pool.db_config.name} is too small " \
           "(size #{pool.size} for #{slots} slots); " \
           "increase `pool` in config/database.yml or reduce --slots"
    end
  end
end
