# frozen_string_literal: true

# The program through which the conformance suite drives the Ruby library: see ../README.md.
require "muster"
require "stringio"
require_relative "script"

role, value, settings = ARGV
$stdout.sync = true
met = Queue.new

def await_file(file, run)
  run.sleep(0.02) until File.exist?(file)
end

def hold_until_file(file, run)
  run.progress(done: 0, total: 1)
  await_file(file, run)
end

def raise_on_first_run(run, outcome)
  return if run.checkpoint

  run.save_checkpoint(true)
  raise outcome
end

Muster.register("echo") { |args| args }
Muster.register("park") { raise Muster::Park, "parked on purpose" }
Muster.register("discard") { raise Muster::Discard }
Muster.register("sleep") { |args, run| args.tap { run.sleep(args["ms"] / 1000.0) } }
Muster.register("block") { |args| sleep(args["ms"] / 1000.0) }
Muster.register("ignore_stop") { sleep }
Muster.register("crash") { Process.kill(:PROF, Process.pid) }
Muster.register("snooze") do |args, run|
  raise_on_first_run(run, Muster::Snooze.new(args["delay"])) || "awake"
end

Muster.register("throttled") do |args, run|
  hold = Muster::Hold.new(args["delay"], scope: args.fetch("scope", :group))
  raise_on_first_run(run, hold) || "let through"
end

Muster.register("describe") do |_args, run|
  %i[id kind queue group_key batch attempt meta traceparent schedule checkpoint]
    .to_h { [_1, run.public_send(_1)] }.merge(after: (run.after if run.after.any?))
end

Muster.register("log") do |args, run|
  puts "noise" if role == "work"
  run.log(args["text"])
end

Muster.register("fail") do |args, run|
  run.attempt > args["times"] ? run.attempt : raise("failed on purpose")
end

Muster.register("fail_with_cause") do |args|
  error, cause = ["failed on purpose", "the cause"].map { RuntimeError.new(_1) }
  [error, cause].each { _1.instance_variable_set(:@secret, args["secret"]) }
  raise(error, cause:)
end

Muster.register("hold") { |args, run| hold_until_file(args["file"], run) }

Muster.register("unstorable") do |args, run|
  hold_until_file(args["file"], run) if args["file"]
  { at: Time.now }
end

arrivals = Mutex.new
arrived = 0
Muster.register("meet") do |args|
  met.close if arrivals.synchronize { arrived += 1 } == args["count"]
  met.pop
end

Muster.register("checkpoint") do |args, run|
  (run.checkpoint.to_i + 1).upto(args["steps"]) do |done|
    run.save_checkpoint(done)
    run.progress(done:, total: args["steps"])
    await_file(args["file"], run) if args["file"]
  end
  run.checkpoint.to_i
end

Muster.register("submit") do |args, run|
  Muster.submit(args["kind"], args["args"], idempotency_key: run.id).id
end

Muster.register("steps") do |args, run|
  script = Script.new(run, args["file"])
  args["script"].map { script.perform(_1) }
end

# A job whose failure handler reports the failure that it received.
class Guarded
  include Muster::Job
  muster_options kind: "guarded"

  def perform(args)
    case args["how"]
    when "error" then raise "#{"last " if current_run.last_attempt?}attempt #{current_run.attempt}"
    when "sleep" then current_run.sleep(60)
    else Muster.handlers[args["how"]].block.call
    end
  end

  on_failure do |failure, args|
    args["handler"] == "park" ? raise(Muster::Park) : { args:, failure: failure.to_h }
  end
end

# A job with options that its schedules inherit.
class Report
  include Muster::Job
  muster_options kind: "report", queue: "reports", priority: 2, max_attempts: 3

  def perform(args = {}) = args
end

# A job with a key by which tests can find it.
class Remind
  include Muster::Job
  muster_options kind: "remind", queue: "reports", unique_key: -> { _1["order"] },
                 unique_until: "ended"

  def perform(_args) = nil
end

# A job whose schedules take their group from their args.
class Invoice
  include Muster::Job
  muster_options kind: "invoice", queue: "reports", group_key: -> { _1["tenant"] },
                 ordered: true, skip_parked: true

  def perform(_args) = nil
end

Hook = Struct.new(:number, :plan, :file) do
  %w[start stop].each do |event|
    define_method(event) do
      File.write(file, "#{event} #{number}\n", mode: "a")
      raise "failed on purpose" if plan[event] == "throw"

      sleep if plan[event] == "hang"
    end
  end
end

def with_job_class(hash)
  job = [Guarded, Report, Remind, Invoice].find { _1.muster_kind == hash["job"] }
  hash.transform_keys(&:to_sym).merge({ job: }.compact)
end

def request_page(command)
  path, query = command["path"].split("?", 2)
  env = command["headers"].transform_keys { "HTTP_#{_1.upcase.tr("-", "_")}" }.merge(
    "REQUEST_METHOD" => command["method"], "SCRIPT_NAME" => "/admin/jobs", "PATH_INFO" => path,
    "QUERY_STRING" => query.to_s, "rack.input" => StringIO.new(command["body"].to_s.b)
  )
  page = Muster::Page.new(user: ->(_env) { command["user"] }, token: "page-secret")
  status, headers, body = page.call(env)
  { status:, headers: headers.transform_keys(&:downcase), body: body.join.force_encoding("UTF-8") }
end

def skip_time(seconds)
  before = Process.method(:clock_gettime)
  Process.define_singleton_method(:clock_gettime) do |clock, *unit|
    before.call(clock, *unit) + (clock == Process::CLOCK_MONOTONIC ? seconds : 0)
  end
end

def run_management_command(command, name, options)
  case command["do"]
  when "put_schedule" then Muster.put_schedule(name, with_job_class(command["entry"]))
  when "sync_schedules"
    Muster.sync_schedules(name, command["entries"].transform_values { with_job_class(_1) },
                          **options)
  when "delete_schedule" then Muster.delete_schedule(name)
  when "list_jobs" then Muster.list_jobs(**with_job_class(command["options"])).map(&:to_h)
  when "list_queues" then Muster.list_queues.map(&:to_h)
  when "api" then Muster.api(*command.values_at("method", "path", "body"), **options)
  when "signal"
    { duplicate: !Muster.send_signal(command["id"], name, *command.slice("value").values) }
  when "page" then request_page(command)
  else control_library(command["do"], options)
  end
end

def control_library(action, options)
  case action
  when "configure"
    Muster.configure { |config| options.each { |key, value| config.send("#{key}=", value) } }
  when "spool_status" then Muster.spool_status.to_h
  when "schedules" then FAKE.schedules
  when "inline" then FAKE.inline = true
  when "clear" then FAKE.clear
  end
end

def outcome_as_hash(outcome)
  return { spooled: true, **outcome.to_h.compact } if outcome.is_a?(Muster::Spooled)
  return outcome.to_h unless outcome.is_a?(Muster::Error)

  may_exist = outcome.is_a?(Muster::SubmitError) && outcome.may_exist?
  { thrown: { code: outcome.code, message: outcome.message, may_exist: } }
end

def submit_mixed(kind, jobs)
  Muster.bulk do
    jobs.each { |args, options| Muster.submit(kind, args, **options.transform_keys(&:to_sym)) }
  end
end

def run_command(command)
  kind, args, id, name = command.values_at("kind", "args", "id", "name")
  options = command["options"].transform_keys(&:to_sym)
  case command["do"]
  when "submit" then outcome_as_hash(Muster.submit(kind, args, **options))
  when "result" then { result: Muster.submit(kind, args, **options).result }
  when "submit_many" then Muster.submit_many(kind, args, **options).map { outcome_as_hash(_1) }
  when "submit_mixed" then submit_mixed(kind, args).map { outcome_as_hash(_1) }
  when "batch" then { **Muster.batch(name).to_h, results: Muster.batch_results(name).map(&:result) }
  when "skip_time" then skip_time(command["seconds"])
  when "get" then Muster.find(id).to_h
  when "wait", "cancel" then Muster.public_send(command["do"], id).to_h
  else run_management_command(command, name, options)
  end
end

def run_command_catching_errors(command)
  run_command(command)
rescue Muster::Error => e
  e.is_a?(Muster::SubmitManyError) ? e.results.map { outcome_as_hash(_1) } : outcome_as_hash(e)
rescue RuntimeError => e # A job that ran inline has raised this.
  { thrown: { message: e.message } }
end

if role == "work"
  Muster.config.slots = Integer(value)
  settings = JSON.parse(settings || "{}")
  Muster.config.queue_slots = settings["queue_slots"].to_h
  Muster.config.timeout = settings["timeout"] if settings["timeout"]
  settings["hooks"]&.each&.with_index(1) do |plan, number|
    Muster.config.hooks << Hook.new(number, plan, settings["file"])
  end
  trap(:TERM) { exit }
  Muster.work
else
  role == "fake" ? FAKE = Muster.fake : Muster.config.timeout = value
  Thread.abort_on_exception = true
  output = Mutex.new
  $stdin.set_encoding(Encoding::UTF_8).each_line do |line|
    Thread.new(JSON.parse(line)) do |command|
      answer = JSON.generate({ n: command["n"], answer: run_command_catching_errors(command) })
      output.synchronize { puts answer }
    end
  end
end
