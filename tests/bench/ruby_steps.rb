# frozen_string_literal: true

# The worker of `./run bench --steps` in Ruby. Its jobs time themselves, in seconds; see steps.py.
require "muster"

def now = Process.clock_gettime(Process::CLOCK_REALTIME)

def time_each(count)
  Array.new(count) do |number|
    began = now
    yield number
    now - began
  end
end

Muster.register("submits") do |args|
  time_each(args["count"]) { Muster.submit("idle", { n: _1 }, queue: "idle") }
end

runs = [] # the step times of each run of the current job
Muster.register("steps") do |args, run|
  began = now
  runs << time_each(args["count"]) { |number| run.steps.run("step-#{number}") { { n: number } } }
  run.steps.wait("go")
  { steps: runs.first, replay: now - began, woke_at: now }.tap { runs.clear }
end

$stdout.sync = true
puts "working"
Muster.work
