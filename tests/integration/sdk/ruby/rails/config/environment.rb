# frozen_string_literal: true

ENV["DATABASE_URL"] = "sqlite3:shop.sqlite3?timeout=30000"
require "logger"
require "rails"
require "active_job/railtie"
require "active_record/railtie"
require "action_mailer/railtie"
require "muster-jobs"
require_relative "../gem/finder"
require "sentry-rails" if ENV["SENTRY_DSN"]

# The smallest possible Rails application.
class Application < Rails::Application
  config.load_defaults Rails.version.to_f
  config.root = File.dirname(__dir__)
  config.eager_load = false
  config.cache_classes = false
  config.secret_key_base = "for tests only"
  config.i18n.available_locales = %i[en de]
  config.action_mailer.delivery_method = :file
  config.action_mailer.deliver_later_queue_name = "letters"
  config.active_job.queue_adapter = :muster
  # Sets the adapter as a file in config/initializers would: as a string, like a value from the
  # environment.
  initializer("adapter") { config.active_job.queue_adapter = "muster" } if Rails.version >= "7"
end

# Sentry sends before the job ends, so that a test can tell when no event comes.
Sentry.init { _1.background_worker_threads = 0 } if ENV["SENTRY_DSN"]

# Does what Sentry does from version 6.7 on: each Active Job gets a copy of the main hub.
module FreshHub
  def record(...)
    outer = Sentry.get_current_hub
    Sentry.clone_hub_to_current_thread
    super
  ensure
    Thread.current.thread_variable_set(Sentry::THREAD_LOCAL, outer)
  end
end

# Does what Sentry does from version 6.5 on: each copy of a scope has its own processors.
module OwnProcessors
  def dup = super.tap { _1.event_processors = event_processors.dup }
end

# A hook that sets a tag for each job.
module Tagger
  def self.run(run)
    Sentry.set_tags(hook: run.id)
    yield
  end
end

if ENV["SENTRY_DSN"]
  Sentry.set_tags(region: "north")
  Muster.config.hooks << Tagger
  if Rails.version >= "7" && Sentry::VERSION < "6"
    require "sentry/rails/active_job"
    Sentry::Rails::ActiveJobExtensions::SentryReporter.singleton_class.prepend(FreshHub)
    Sentry::Scope.prepend(OwnProcessors)
  end
end

# A stand-in for the error trackers that subscribe to Rails 7's error reporter.
module Subscriber
  def self.report(error, **) = File.write("reported", "#{error.message}\n", mode: "a")
end
Rails.try(:error)&.subscribe(Subscriber)

Application.initialize!
ActiveRecord::Base.connection.create_table(:users, if_not_exists: true) { _1.string :name }
