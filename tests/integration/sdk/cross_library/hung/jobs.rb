# frozen_string_literal: true

# Jobs that ignore their stop, for test_hung_jobs.py.
require "muster"
require "muster/worker"

def note(event, run) = File.write(ENV.fetch("HANDLER_LOG"), "#{event} #{run.id}\n", mode: "a")

def ask_the_bank(how, run)
  note("start", run)
  case how
  when "logs" then loop { run.progress(text: "x" * 50_000) }
  when "finishes" then sleep 0.01 until run.stop_reason
  else IO.pipe.then { |reader, _writer| reader.read }
  end
end

# Stands for an error tracker and a lock.
module Tracker
  def self.run(run)
    yield
  rescue Exception => e # rubocop:disable Lint/RescueException
    note("error", run) if run.failure(e)
    raise
  ensure
    note("unlock", run)
  end
end

Muster.config.hooks << Tracker
Muster.register("hang") do |args, run|
  ask_the_bank(args["how"], run)
rescue StandardError
  note("swallowed", run)
ensure
  note("cleanup", run)
end
Muster::Worker.new.work
