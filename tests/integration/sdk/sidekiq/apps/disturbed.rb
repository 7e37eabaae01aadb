# frozen_string_literal: true

# The application of test_sidekiq_disturbed.py.
require_relative "common"

# Runs until the test creates a file with its name. The file says how the job ends.
class Gated
  include Sidekiq::Job
  sidekiq_retry_in { 3600 }

  def perform(name)
    note("start", name, ENV.fetch("WORKER"))
    await { File.size?(name) }
    case File.read(name)
    when "crash" then Process.kill(:KILL, Process.pid)
    when "raise" then raise name
    else note("finish", name)
    end
  end
end

def push(*names, retries: false) = names.each { Gated.set(retry: retries).perform_async(_1) }

def note_sets
  { "queued" => Sidekiq::Queue, "retry" => Sidekiq::RetrySet, "dead" => Sidekiq::DeadSet }
    .each { |topic, set| set.new.each { note(topic, _1.args.first) } }
end

Sidekiq.configure_server do |config|
  %i[startup quiet shutdown].each do |event|
    config.on(event) { note("event", ENV.fetch("WORKER"), event) }
  end
  # Pushing the first jobs from the worker saves the test a process.
  config.on(:startup) do
    next unless File.exist?("first.jobs")

    push(*File.readlines("first.jobs", chomp: true))
    File.delete("first.jobs")
  end
  config.error_handlers << ->(_error, context, _config = nil) { note("error") if context[:job] }
end
