# frozen_string_literal: true

# Retries jobs through Sidekiq's API, and notes where they are afterwards.
require_relative "common"

# Fails, and waits an hour for its retry.
class Declined
  include Sidekiq::Job
  sidekiq_retry_in { 3600 }

  def perform(*) = raise(IOError)
end

def sets = [Sidekiq::ScheduledSet.new, Sidekiq::RetrySet.new, Sidekiq::DeadSet.new]
def contents = [*sets, *%w[default slow].map { Sidekiq::Queue.new(_1) }].map { _1.map(&:args).sort }

# On muster, a retry in another queue is a new job that has never failed.
def fill_sets
  4.times do |number|
    Declined.perform_in(3600, "scheduled", number)
    Declined.set(retry_queue: number.odd? ? "slow" : "default").perform_async("retry", number)
    Declined.set(retry: 0).perform_async("dead", number)
  end
  await { sets.all? { _1.count == 4 } }
end

def retry_jobs
  sets.product(%i[retry add_to_queue]).each do |set, call|
    entry = set.min_by(&:args)
    2.times { entry.send(call) }
    note("console", set.name, call, contents)
  end
  sets.first.min_by(&:args).tap(&:delete).retry
  sets.drop(1).each do |set|
    set.retry_all
    note("console", set.name, contents)
  end
end
