# frozen_string_literal: true

# Both sides of `./run bench --language ruby`, for muster's library and for Sidekiq:
# ruby ruby_jobs.rb submit|work|deliver SETTINGS, the JSON that on_library.py writes.
require "json"
require "logger"

ROLE = ARGV.first
SETTINGS = JSON.parse(ARGV.last).transform_keys(&:to_sym)
DATA = SETTINGS[:order] || ("x" * (SETTINGS[:payload] - '[100000,""]'.size))
# These jobs fill the slots while a backlog is submitted.
GATED = SETTINGS[:warmUp]...(SETTINGS[:warmUp] + (SETTINGS[:backlog] ? SETTINGS[:slots] : 0))
$stdout.sync = true

# Counts in the worker how often each job has run, and how many at once.
module Tally
  @runs = Array.new(SETTINGS[:warmUp] + SETTINGS[:jobs], 0) if ROLE == "work"
  @running = @at_once = 0

  def self.simulate_and_count_run(number)
    sleep 0.01 while GATED.cover?(number) && !File.exist?(SETTINGS[:gate])
    @runs[number] += 1
    @at_once = [@at_once, @running += 1].max
    sleep SETTINGS[:sleepMs] / 1000.0 if SETTINGS[:sleepMs].positive?
    @running -= 1
    nil
  end

  def self.save
    File.write("tally.json", JSON.generate(wrong: @runs.count { _1 != 1 }, at_once: @at_once))
  end
end

# muster's side.
module OnMuster
  def self.load = require("muster") && Muster::Job

  def self.done?(count)
    queues = Net::HTTP.get(URI("#{Muster.config.url}/v1/queues"))
    JSON.parse(queues).any? { _1["completed"] >= count }
  end

  def self.work
    Muster.config.slots = SETTINGS[:slots]
    Muster.work
  end
end

# Unlike muster, Sidekiq keeps nothing of a job that has started, which makes it faster. Its log
# has no line for each job here.
module OnSidekiq
  def self.load
    ENV["REDIS_URL"] = "redis://127.0.0.1:#{SETTINGS[:redis] || 0}"
    require ROLE == "work" ? "sidekiq/cli" : "sidekiq"
    Sidekiq.logger.level = Logger::WARN
    Sidekiq::Job
  end

  def self.done?(_count) = Sidekiq.redis { _1.llen("queue:default") }.zero?

  def self.work
    File.write("loaded.rb", "")
    cli = Sidekiq::CLI.instance
    cli.parse(["--require", "./loaded.rb", "--concurrency", SETTINGS[:slots].to_s])
    cli.run
  end
end

# Sidekiq's jobs and command, on muster.
module Unchanged
  def self.load = OnSidekiq.load.tap { require "muster/sidekiq" }
  def self.done?(count) = OnMuster.done?(count)
  def self.work = OnSidekiq.work
end

if SETTINGS[:rails]
  require "rails"
  require "active_job/railtie"
end
SYSTEM = { "muster" => SETTINGS[:unchanged] ? Unchanged : OnMuster,
           "sidekiq" => OnSidekiq }.fetch(SETTINGS[:system])
PLAIN_JOB = SYSTEM.load

if SETTINGS[:rails]
  # As small as an application can be: what it would load is the same for any number of slots.
  class Application < Rails::Application
    config.load_defaults Rails.version.to_f
    config.eager_load = false
    config.cache_classes = true
    config.logger = Logger.new(nil)
    config.secret_key_base = "or Rails would write one to a file"
    config.active_job.queue_adapter = SYSTEM == OnMuster ? :muster : :sidekiq
  end
  Application.initialize!

  # The work, as an Active Job.
  class EmptyJob < ActiveJob::Base
    def self.perform_bulk(lists) = lists.each { perform_later(*_1) }
    def perform(number, _data) = Tally.simulate_and_count_run(number)
  end
else
  # The work, as a plain job.
  class EmptyJob
    include PLAIN_JOB

    GROUPS = SETTINGS[:groups]
    muster_options group_key: ->(number, _data) { "tenant-#{number % GROUPS}" } if GROUPS.positive?
    muster_options spool: "always" if SETTINGS[:spool]

    def perform(number, _data) = Tally.simulate_and_count_run(number)
  end
end

def submit(numbers)
  numbers.each_slice(SETTINGS[:batch]) do |slice|
    lists = slice.map { [_1, DATA] }
    SETTINGS[:batch] == 1 ? EmptyJob.perform_async(*lists.first) : EmptyJob.perform_bulk(lists)
  end
end

# A backlog takes seconds, and each question takes processor time from it.
def wait_until_done(count)
  sleep(SETTINGS[:backlog] ? 0.1 : 0.01) until SYSTEM.done?(count)
end

def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

# Waits until on_library.py has read the processor times.
def print_and_await_reply(line)
  puts line
  $stdin.gets
end

def time_jobs_to_completion(numbers)
  began = now
  SETTINGS[:backlog] ? File.write(SETTINGS[:gate], "") : submit(numbers)
  wait_until_done(numbers.end)
  { jobs: numbers.size, seconds: now - began }
end

def time_submits_after_pauses(numbers)
  blocked_us = numbers.map do |number|
    sleep(-Math.log(1 - rand) * SETTINGS[:pauseMs] / 1000)
    began = now
    EmptyJob.perform_async(number, DATA)
    (now - began) * 1e6
  end
  { blocked_us: }
end

case ROLE
when "deliver"
  Muster.configure { _1.spool_max_files = SETTINGS[:jobs] }
  sleep
when "work"
  at_exit { Tally.save }
  puts "working"
  SYSTEM.work
else
  jobs, warm_up = SETTINGS.values_at(:jobs, :warmUp)
  submit(0...warm_up)
  wait_until_done(warm_up)
  numbers = warm_up...(warm_up + jobs)
  submit(numbers) if SETTINGS[:backlog]
  print_and_await_reply "warm"
  pauses = SETTINGS[:pauseMs].positive?
  result = pauses ? time_submits_after_pauses(numbers) : time_jobs_to_completion(numbers)
  print_and_await_reply JSON.generate(result)
  wait_until_done(numbers.end)
end
