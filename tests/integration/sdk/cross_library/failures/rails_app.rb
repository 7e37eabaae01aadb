# frozen_string_literal: true

require "logger"
require "rails"
require "active_job/railtie"
require "muster"
require_relative "billing"

# The smallest Rails application.
class Shop < Rails::Application
  config.eager_load = false
  config.logger = Logger.new($stderr)
  config.active_job.queue_adapter = :muster
end
Shop.initialize!

# Runs billing.rb with Active Job.
class Bill < ActiveJob::Base
  retry_on KeyError, wait: 0, attempts: 2

  def perform(way) = Billing.send(way)
end
