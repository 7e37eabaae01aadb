# frozen_string_literal: true

# Registers jobs that have the settings of other backends.
require "logger"
require "sidekiq"
require "muster/active_job"

# Has Sidekiq's methods, and stand-ins for those of Solid Queue and GoodJob.
class BaseJob < ActiveJob::Base
  include Sidekiq::Worker::Options
  self.queue_adapter = :muster
  class_attribute :concurrency_key
  class_attribute :good_job_concurrency_config, default: {}
  class_attribute :good_job_concurrency_rules, default: []

  def self.limits_concurrency(key:) = self.concurrency_key = key
  def self.good_job_control_concurrency_with(**config) = self.good_job_concurrency_config = config
  def self.good_job_concurrency_rule(**rule) = self.good_job_concurrency_rules += [rule]
end

PayJob = Class.new(BaseJob) { limits_concurrency key: :pay }
HeirJob = Class.new(PayJob)
RefundJob = Class.new(PayJob) { limits_concurrency key: :refund }
UnmovedJob = Class.new(BaseJob) do
  self.queue_adapter = :inline
  limits_concurrency key: :unmoved
end
SyncJob = Class.new(BaseJob) do
  good_job_control_concurrency_with total_limit: 1
  good_job_concurrency_rule perform_limit: 1
end
MailJob = Class.new(BaseJob) do
  sidekiq_options retry: false
  sidekiq_retry_in { 1 }
  sidekiq_retries_exhausted { nil }
end
Muster::ActiveJob.register
