# frozen_string_literal: true

# Sidekiq jobs that use muster's features, or meet its deploys and kills.
require_relative "common"

# Notes its arguments.
class Echo
  include Sidekiq::Job
  sidekiq_retry_in { 1 }

  def perform(*args) = note("echo", *args) && args
end

# Runs until it is stopped.
class Slow < Echo
  def perform(name)
    note("slow", name)
    sleep
  rescue Sidekiq::Shutdown
    note("shutdown", name)
    raise
  end
end

# Fails once in a step, sleeps, and calls another job.
class Saga < Echo
  sidekiq_options retry: 1

  def perform
    steps = Muster.current_run.steps
    steps.run("first") { note("step", "first") }
    steps.run("second") { note("step", "second") && notes("step").size < 3 && raise(IOError) }
    steps.sleep("nap", "10ms")
    note("saga", steps.call("child", Echo, "called"))
  end
end

Unique = Class.new(Echo) { sidekiq_options muster: { unique_key: ->(id, *) { id }, priority: 1 } }
Parks = Class.new(Echo) { def perform = raise(Muster::Park, "by the job") }
Fails = Class.new(Echo) { def perform(*) = raise(IOError, "no luck") }
Reads = Class.new(Echo) { def perform(*args) = note("read", args, Muster.current_run.args["args"]) }
Quits = Class.new(Echo) { def perform = Thread.exit }
Counts = Class.new(Echo) { def perform = note("others", Sidekiq::Workers.new.to_a.inspect) }
NotAJob = Class.new { def initialize = note("instantiated") }

# A class that has left Sidekiq.
class Edited
  include Muster::Job

  def perform(*args) = note("edited", *args)
end

if defined?(Sidekiq::Job::Iterable)
  # Waits at its third item for a deploy.
  class Items
    include Sidekiq::Job
    include Sidekiq::Job::Iterable

    def build_enumerator(cursor:) = array_enumerator((1..5).to_a, cursor:)
    def each_iteration(item) = note("item", item) && await { item != 3 || interrupted? }
  end
end

# One of muster's hooks.
module Hook
  def self.run(run) = note("hook", run.kind) && yield
end

Muster.config.hooks << Hook
Sidekiq.configure_server { _1.error_handlers << proc { |error| note("error", error.class) } }
