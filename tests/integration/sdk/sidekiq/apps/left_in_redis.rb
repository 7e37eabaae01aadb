# frozen_string_literal: true

# The jobs that test_sidekiq.py leaves in Redis. Sidekiq loads this file, and `ruby FILE STEP`
# pushes jobs.
require "sidekiq"

# A job that fails in a real Sidekiq, to get into the retry set or the dead set.
class FailingJob
  include Sidekiq::Job
  sidekiq_retry_in { 3600 }

  def perform(*) = raise("no luck")
end

def push(args, **more)
  Sidekiq::Client.push_bulk({ class: "AnyJob", args:, **more }.transform_keys(&:to_s))
end

case $PROGRAM_NAME == __FILE__ && ARGV.first
when "failing"
  FailingJob.set(retry: 5).perform_async("retry")
  FailingJob.set(retry: 0).perform_async("dead ✝")
when "others"
  push([["large", "x" * 300_000]], queue: "mail")
  push([["space"]], queue: "no name")
  Sidekiq.redis { _1.lpush("queue:mail", "not JSON") }
  push(Array.new(Integer(ARGV.last)) { [_1] }, queue: "mail", retry: false)
  push([["scheduled", { "é" => [1.5, nil] }]], at: 4_000_000_000.25)
end
