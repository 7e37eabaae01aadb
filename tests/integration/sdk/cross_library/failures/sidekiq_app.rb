# frozen_string_literal: true

require "logger"
require "sidekiq"
require "muster/sidekiq"
require_relative "billing"

# Runs billing.rb with Sidekiq.
class Bill
  include Sidekiq::Job

  sidekiq_options retry: 1
  sidekiq_retry_in { 3600 }

  def perform(way) = Billing.send(way)
end
