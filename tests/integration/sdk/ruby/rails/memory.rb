# frozen_string_literal: true

# Jobs for a worker that has Sentry and a hook. As a script, this runs 20,000 of them, and prints
# by how many objects and bytes the worker has grown.
require "muster"
require "objspace"
require "sentry-ruby"

# Sets up Sentry as late as an application can.
module Hook
  def self.start = Sentry.init { _1.background_worker_threads = 0 }

  def self.run(run)
    Sentry.set_tags(run.id => "running")
    yield
  end
end
Muster.config.hooks << Hook

Muster.register("work") do |number|
  raise IOError if (number % 1000).zero?
  raise Muster::Discard if (number % 1000) == 1
end
Muster.register("measure") do
  GC.start
  [GC.stat(:heap_live_slots), ObjectSpace.memsize_of_all - ObjectSpace.memsize_of_all(Thread)]
end

if $PROGRAM_NAME == __FILE__
  before, after = { warm: 1000, main: 20_000 }.map do |batch, count|
    Muster.submit_many("work", [*1..count], batch:, max_attempts: 1, discard_failed: true)
    Muster.submit("measure", after: batch.to_s, run_if: :ended).result
  end
  puts(after.zip(before).map { _1.reduce(:-) })
end
