# frozen_string_literal: true

# The subject of the Ruby library: see ../README.md.
require "muster"

role, value = ARGV
$stdout.sync = true
met = Queue.new

def await_file(file, run)
  run.sleep(0.02) until File.exist?(file)
end

def hold(file, run)
  run.progress(done: 0, total: 1)
  await_file(file, run)
end

def once(run, outcome)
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
Muster.register("crash") { Process.kill(:KILL, Process.pid) }
Muster.register("snooze") { |args, run| once(run, Muster::Snooze.new(args["delay"])) || "awake" }

Muster.register("throttled") do |args, run|
  once(run, Muster::Hold.new(args["delay"], scope: args.fetch("scope", :group))) || "let through"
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

Muster.register("hold") { |args, run| hold(args["file"], run) }

Muster.register("unstorable") do |args, run|
  hold(args["file"], run) if args["file"]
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

def told(outcome)
  return outcome.to_h unless outcome.is_a?(Muster::Error)

  may_exist = outcome.is_a?(Muster::SubmitError) && outcome.may_exist?
  { thrown: { code: outcome.code, message: outcome.message, may_exist: } }
end

def submit_mixed(kind, jobs)
  Muster.bulk do
    jobs.each { |args, options| Muster.submit(kind, args, **options.transform_keys(&:to_sym)) }
  end
end

def obey(command)
  kind, args, id, name = command.values_at("kind", "args", "id", "name")
  options = command["options"].transform_keys(&:to_sym)
  case command["do"]
  when "submit" then told(Muster.submit(kind, args, **options))
  when "result" then { result: Muster.submit(kind, args, **options).result }
  when "submit_many" then Muster.submit_many(kind, args, **options).map { told(_1) }
  when "submit_mixed" then submit_mixed(kind, args).map { told(_1) }
  when "batch" then { **Muster.batch(name).to_h, results: Muster.batch_results(name).map(&:result) }
  when "get" then Muster.find(id).to_h
  else Muster.public_send(command["do"], id).to_h
  end
rescue Muster::Error => e
  e.is_a?(Muster::SubmitManyError) ? e.results.map { told(_1) } : told(e)
end

if role == "work"
  Muster.config.slots = Integer(value)
  trap(:TERM) { exit }
  Muster.work
else
  role == "fake" ? Muster.fake : Muster.config.timeout = value
  Thread.abort_on_exception = true
  output = Mutex.new
  $stdin.set_encoding(Encoding::UTF_8).each_line do |line|
    Thread.new(JSON.parse(line)) do |command|
      answer = JSON.generate({ n: command["n"], answer: obey(command) })
      output.synchronize { puts answer }
    end
  end
end
