# frozen_string_literal: true

# Jobs whose payload is changed between their attempts, in each of the places that can do so.
require_relative "common"
require "sidekiq/job_retry"

# Always fails. Its name says who changes its cursor.
class Cursor
  include Sidekiq::Job
  sidekiq_options retry: 2
  sidekiq_retry_in do |_count, _error, job| # Sidekiq 6 does not pass the job
    job["args"][1] += 1 if job&.dig("args", 0) == "retry_in"
    job["retry"] = 1 if job&.dig("args", 0) == "limit"
    job["retry_count"] += 1 if job&.dig("args", 0) == "count"
    1
  end
  sidekiq_retries_exhausted { |job| note("dead", job["args"].first) }

  # As in Rails, the backtrace is longer than the log that muster keeps of an earlier attempt.
  def perform(*) = raise(IOError, "no luck", Array.new(50) { "app/models/order.rb:#{_1}" })
end

# Notes each attempt, and makes changes that Sidekiq does not store.
class Meddler
  def call(_instance, job, _queue)
    note("attempt", *job["args"], job["page"], job["retry_count"])
    job["args"][1] = job["page"] = 99
    yield
  end
end

# Saves a cursor, as sidekiq-iteration does.
module SavesCursor
  %i[attempt_retry process_retry].each do |method|
    define_method(method) do |instance, job, *rest|
      job["args"][1] += 1 if job["args"].first.start_with?("plugin")
      job["page"] = job["page"].to_i + 1 if job["args"].first == "field"
      super(instance, job, *rest)
    end
  end
end

Sidekiq::JobRetry.prepend(SavesCursor)
Sidekiq.configure_server { |config| config.server_middleware { _1.add(Meddler) } }
