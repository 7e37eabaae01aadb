# frozen_string_literal: true

# The jobs of test_sidekiq_kills.py.
require_relative "common"

# Notes each run of a job, and lets it fail until it has had as many retries as its argument says.
class Count
  def call(_instance, job, _queue)
    number, failures = job["args"]
    retries = (job["retry_count"] || -1) + 1
    note("run", number, retries, job["tenant"], Process.pid)
    yield
    retries < failures ? raise("not yet") : note("done", number)
  end
end

# The test opens its gate bit by bit, so that each kill meets running jobs.
class Numbered
  include Sidekiq::Job
  sidekiq_retry_in { ENV.fetch("RETRY_IN", 1).to_i }

  def self.submit(numbers, failures, **more)
    job = { class: self, args: numbers.map { [_1, failures] }, tenant: "é", **more }
    Sidekiq::Client.push_bulk(job.transform_keys(&:to_s))
  end

  def perform(number, _failures) = await { !File.exist?("gate") || number < File.size("gate") }
end

# Lets the test kill a move in its middle.
module Fuse
  def redis(...)
    @calls = @calls.to_i + 1
    Process.kill(:KILL, Process.pid) if @calls == ENV.fetch("KILL_AT_REDIS_CALL").to_i
    super(...)
  end
end
Sidekiq.singleton_class.prepend(Fuse) if ENV.key?("KILL_AT_REDIS_CALL")

Sidekiq.configure_server do |config|
  config.logger.level = Logger::WARN
  config.error_handlers.replace([proc {}])
  config.server_middleware { _1.add Count }
end
