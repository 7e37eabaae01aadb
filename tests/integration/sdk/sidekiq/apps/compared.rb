# frozen_string_literal: true

# Plain Sidekiq code, which runs once on Redis and once on muster.
require_relative "common"
require "active_support/all"
require "active_job"
require "active_job/queue_adapters/sidekiq_adapter"
require "sidekiq/middleware/current_attributes"
require "sidekiq/middleware/i18n"
require "sentry-sidekiq"

Current = Class.new(ActiveSupport::CurrentAttributes)
Current.attribute :tenant
I18n.available_locales = %i[en de]
Sidekiq::CurrentAttributes.persist(Sidekiq::VERSION >= "7" ? "Current" : Current)
Sidekiq.strict_args!(false)
ActiveJob::Base.queue_adapter = :sidekiq
ActiveJob::Base.logger = Logger.new(nil)
ActiveJob::Base.include(Sidekiq::Job::Options) unless ActiveJob::Base.respond_to?(:sidekiq_options)

Sentry.init do |config|
  config.dsn = "http://key@127.0.0.1/1"
  config.transport.transport_class = Sentry::DummyTransport
  config.background_worker_threads = 0
  config.sidekiq.report_after_job_retries = true
  config.before_send = lambda do |event, hint|
    note("sentry", event.transaction, hint[:exception].class, event.user) && nil
  end
end

# Client middleware, which adds more than muster's `meta` would hold.
class Stamp
  def call(_class, job, *)
    note("client_middleware") if job["class"] == "Fails"
    job["stamp"] ||= "x" * 2000
    yield unless job["args"] == ["veto"]
  end
end

# Server middleware.
class Watch
  def call(_instance, job, queue)
    note("middleware", queue, job.values_at("class", "wrapped", "retry", "retry_count", "tags"),
         job["stamp"]&.size, job.values_at("created_at", "enqueued_at", "failed_at").map(&:class))
    note("error_message", job["error_message"])
    return yield if job["args"] != ["same jid"] || job["again"]

    Sidekiq::Client.push(job.merge("again" => true))
  end
end

Sidekiq.configure_client { |config| config.client_middleware { _1.add Stamp } }
Sidekiq.configure_server do |config|
  config.client_middleware { _1.add Stamp }
  config.server_middleware { _1.add Watch }
  config.death_handlers << proc { |job, error| note("death", job["retry_count"], error.message) }
  config.error_handlers << proc { |error, about| note("error", error.class, about[:job]["class"]) }
  config.on(:heartbeat) { note("heartbeat") }
  config.on(:quiet) { note("quiet", notes("ensure"), Sidekiq::CLI.instance.launcher.stopping?) }
  config.on(:shutdown) { note("shutdown") && note("on(:shutdown)", notes("ensure").size) }
end

# A job that succeeds.
class Echo
  include Sidekiq::Worker
  sidekiq_options tags: ["a"]

  def perform(*args) = note("echo", args, jid.size, Sidekiq::Context.current[:class])
end

# A job that fails.
class Fails
  include Sidekiq::Job
  sidekiq_options retry: 2, queue: "critical", backtrace: 3
  sidekiq_retry_in { |count, error| note("retry_in", count, error.message) && 1 }
  sidekiq_retries_exhausted do |job, error|
    note("exhausted", job.values_at("queue", "args", "retry_count", "error_message"), error.class)
  end

  def perform(*)
    note("left in the thread") if Thread.current[:tenant]
    Thread.current[:tenant] = 1
    raise IOError, self.class.name
  end
end

# Runs until Sidekiq stops.
class Slow < Echo
  def perform
    note("slow")
    sleep
  rescue Sidekiq::Shutdown
    note("ensure")
    raise
  end
end

# An Active Job, which first uses its own retries.
class Wrapped < ActiveJob::Base
  sidekiq_options retry: 0
  retry_on IOError, wait: 1, attempts: 2, jitter: 0

  def perform(day:)
    note("active job", day.class, executions, provider_job_id.size)
    raise IOError
  end
end

OldName = Echo
Context = Class.new(Echo) { def perform = note("context", Current.tenant, I18n.locale) }
Parent = Class.new(Echo) { def perform = Echo.perform_async("child") && Echo.perform_inline("now") }
NoRetry = Class.new(Fails) { sidekiq_options retry: false }
Zero = Class.new(Fails) { sidekiq_options retry: 0 }
NotDead = Class.new(Fails) { sidekiq_options retry: 1, dead: false }
Moves = Class.new(Fails) { sidekiq_options retry_queue: "low" }
ByDefault = Class.new(Fails) { sidekiq_options retry: true } # max_retries of sidekiq.yml
Killed = Class.new(Fails) { sidekiq_retry_in { :kill } }
Dropped = Class.new(Fails) { sidekiq_retry_in { :discard } }
Later = Class.new(Fails) { sidekiq_retry_in { 6000 } }
Exits = Class.new(Zero) { def perform = exit(3) }
BadBytes = Class.new(Zero) { def perform = raise("caf\xC3\xA9".b) }
ForAWhile = Class.new(Fails) { sidekiq_options(retry_for: 1) && sidekiq_retry_in { 2 } }

def submit_echoes
  Echo.perform_async(1, "é\0", { a: :b }, nil, 1.5, 2.0, Time.at(0).utc, [[]])
  Echo.perform_in(1, "in")
  Echo.set(queue: :low).perform_at(Time.now + 1, "at")
  note("bulk", Echo.perform_bulk([[1], [{}]]).size, Echo.perform_async("veto"))
  Echo.perform_async("same jid")
  Sidekiq::Client.push("class" => "OldName", "args" => ["alias"])
  I18n.with_locale(:de) { Current.set(tenant: 7) { Context.perform_async } }
  [Parent, Slow].each(&:perform_async)
end

# Returns how many of the jobs will be dead.
def submit_failures
  Sentry.set_user(id: 5)
  Sidekiq::Client.push("class" => "Removed", "args" => [], "retry" => 0)
  Wrapped.perform_later(day: Date.new(2020, 1, 1))
  modern = Sidekiq::VERSION >= "7"
  [NoRetry, NotDead, Later, *(Dropped if modern)].each(&:perform_async)
  dying = [Fails, Zero, Moves, ByDefault, Exits, BadBytes, *([Killed, ForAWhile] if modern)]
  dying.each(&:perform_async).size + 2
end

def describe(entry)
  [entry.display_class, entry.display_args, entry.queue, entry.created_at.class, entry.tags,
   entry.item.values_at("retry_count", "error_class"), entry["failed_at"].class]
end

def read_sets
  [7000, 9000, 8000].each { Echo.perform_in(_1, "in #{_1}") }
  scheduled = Sidekiq::ScheduledSet.new
  note("delete", scheduled.find_job(Echo.perform_in(900, "x")).delete, scheduled.find_job("0" * 24))
  note("scan", scheduled.scan("in 8000").map { ((_1.at - Time.now) / 1000).round })
  note("each", scheduled.map(&:args))
  [scheduled, Sidekiq::RetrySet.new, Sidekiq::DeadSet.new].each do |set|
    set.each { note(set.name, set.size, describe(_1)) }
  end
end

def read_queues
  Echo.set(queue: "unserved").perform_bulk([[1], [2]])
  queue = Sidekiq::Queue.all.find { _1.name == "unserved" }
  await { queue.latency.positive? }
  note("queue", queue.size, queue.paused?, queue.map { describe(_1) })
end

def read_stats
  stats = Sidekiq::Stats.new
  note("stats", stats.queues.first, stats.default_queue_latency.to_f,
       %i[enqueued scheduled_size retry_size dead_size processes_size].map { stats.send(_1) })
  note("json", JSON.parse(stats.to_json)["stats"]["enqueued"])
  note("processes", Sidekiq::ProcessSet.new.map { [_1.queues, _1["concurrency"]] })
end

def clear_all
  all = [Sidekiq::Queue.new("unserved"), Sidekiq::ScheduledSet.new, Sidekiq::RetrySet.new]
  note("clear", [*all, Sidekiq::DeadSet.new].each(&:clear).map(&:size))
end

def submit_beyond_limits
  { "max-payload" => ["large", "x" * 300_000], "2**64" => ["large", 2**64],
    "queue:" => ["two words"] }.each do |topic, (queue, *args)|
    note(topic, value_or_message { Echo.set(queue:).perform_async(*args).size })
  end
end

if $PROGRAM_NAME == __FILE__
  submit_echoes
  dead = submit_failures
  await { Sidekiq::DeadSet.new.size == dead && Sidekiq::RetrySet.new.size == 1 }
  await { notes("echo").size == 9 && notes("exhausted").grep(/NotDead/).any? }
  await { notes("slow").any? && notes("context").any? && notes("death").grep(/NoRetry/).any? }
  read_sets
  read_queues
  read_stats
  clear_all
  submit_beyond_limits
end
