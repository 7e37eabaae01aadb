# frozen_string_literal: true

require "logger"
require "rails"
require "active_job/railtie"
require "active_record/railtie"
require "action_mailer/railtie"
require "muster-jobs"

# A Rails application whose primary database is also muster's store.
class Application < Rails::Application
  config.load_defaults Rails.version.to_f
  config.root = __dir__
  config.eager_load = false
  config.secret_key_base = "for tests only"
  config.active_job.queue_adapter = :muster
  config.active_job.enqueue_after_transaction_commit = :always if Rails.version >= "7.2"
  Muster.config.sql_database = :primary
end
Application.initialize!

# The models can read from a replica.
class ApplicationRecord < ActiveRecord::Base
  self.abstract_class = true
  connects_to database: { writing: :primary, reading: :replica }
end

# Succeeds at its retry, which is a new job because of the priority.
class ChildJob < ActiveJob::Base
  retry_on IOError, wait: 0, priority: 1

  def perform(*) = executions > 1 || raise(IOError)
end

# Submits in each way that a handler can.
class ParentJob
  include Muster::Job

  def perform
    current_run.steps.run("children") do
      batch = current_run.batch
      ApplicationRecord.transaction { ChildJob.set(batch:).perform_later }
      Thread.new { Muster.submit("echo", 1, batch:).id }.value or raise "the member is not stored"
      raise "it has bypassed SQL" if Muster.submit("echo").id
    end
    current_run.steps.call("call", "echo", 7)
  end
end

Muster.register("echo") { |args| args }
