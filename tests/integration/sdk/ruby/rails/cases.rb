# frozen_string_literal: true

# Tests of the Active Job adapter. They run in Rails' test environment, beside a `muster dev` of the
# same application.
require_relative "config/environment"
require "minitest/autorun"
require "puma"
require "puma/configuration"
require "puma/events"
require "puma/launcher"
require "timeout"

# Active Job's test helpers work with no setup other than queue_adapter = :muster.
class HelpersTest < ActiveJob::TestCase
  ADAPTER_AT_BOOT = ActiveJob::Base.queue_adapter_name

  test "Rails's helpers see the jobs" do
    assert_equal "test", ADAPTER_AT_BOOT
    assert_enqueued_with(job: Shop::FlakyJob, args: ["helped", "IOError", 1]) do
      Shop::FlakyJob.set(batch: "any").perform_later("helped", "IOError", 1)
    end
    2.times { perform_enqueued_jobs }
    assert_equal 2, Shop::User.where(name: "helped").count
  end
end

# The base class for tests with a real muster.
class MusterTest < ActiveSupport::TestCase
  include Shop

  setup { ActiveJob::Base.queue_adapter = :muster }
  teardown { ActiveJob::Base.queue_adapter = :test }

  def get(path) = JSON.parse(Net::HTTP.get(URI("#{Muster.config.url}/v1/#{path}")))
  def show(job) = get("jobs/#{job.provider_job_id}")
  def wait_for_end(job) = Muster.wait(job.provider_job_id, timeout: 30)
  def wait_until = Timeout.timeout(30) { sleep 0.01 until yield }
  def count_tries(name) = User.where(name:).count
  def read_lines(file) = File.exist?(file) ? File.readlines(file, chomp: true) : []
  def enqueue_delayed(job) = job.set(wait: 1.hour).perform_later

  # Waits for the job's state, and checks which error the error trackers have received, if any.
  def assert_outcome(id, name, state, error = nil)
    wait_until { Muster.find(id).then { _1.state == state && _1.attempts.last&.fetch(:outcome) } }
    events = read_lines("sentry").map { JSON.parse(_1) }
                                 .select { _1["tags"].value?(id) }
    events.each do |event|
      assert_equal [id, id, "north"], event["tags"].values_at("muster.job_id", "hook", "region")
    end
    assert_equal [*error], events.map { _1.dig("exception", "values").last["type"] }, name
    return unless Rails.try(:error)

    assert_equal [*error].size, read_lines("reported").grep(/#{name}/).size, name
  end

  # Returns the number of jobs in each request that the block makes.
  def request_sizes(&block)
    sizes = []
    TracePoint.new(:call) { sizes << _1.binding.local_variable_get(:entries).size }
              .enable(target: Muster::Outbox.instance_method(:post_entries), &block)
    sizes
  end
end

# Tests that what is enqueued arrives in the job.
class EnqueueTest < MusterTest
  test "the kind is the class, and records, locale and zone arrive" do
    user = User.create!(name: "Ada")
    job = I18n.with_locale(:de) do
      Time.use_zone("Hawaii") { EchoJob.perform_later(user, :sym, size: 2) }
    end
    assert_equal [%w[Ada sym], { size: 2 }.inspect, "de", "Hawaii", job.provider_job_id],
                 wait_for_end(job).checkpoint
    stored = show(job)
    assert_equal ["Shop::EchoJob", "echoes", "2m"],
                 stored.values_at("kind", "queue", "run_timeout")
    assert_equal ["arguments", { "_aj_globalid" => user.to_gid.to_s }],
                 [stored["args"].keys.first, stored["args"]["arguments"].first]
  end

  test "queue, priority and wait" do
    assert_output(nil, /\Amuster: Shop::EchoJob has priority 20, .* range .*using 9.*\n\z/) do
      { 2 => 2, 20 => 9, -3 => 0, nil => 5 }.each do |given, priority|
        stored = show(EchoJob.set(queue: :other, priority: given, wait: 1.hour).perform_later)
        assert_equal ["other", priority, "scheduled"],
                     stored.values_at("queue", "priority", "state")
        assert_in_delta 1.hour.from_now, Time.iso8601(stored["run_at"]), 60
      end
    end
  end

  test "keys merge jobs" do
    %i[unique_key idempotency_key].each do |key|
      assert_equal 1, Array.new(2) { show(EchoJob.set(key => "k", wait: 60).perform_later)["id"] }
                           .uniq.size
    end
  end

  test "a job that is not stored raises" do
    assert_raises(Muster::SubmitError) { EchoJob.perform_later("x" * 300_000) }
  end

  test "what Active Job accepts arrives unchanged, also where JSON lacks it" do
    args = [BigDecimal("19.99"), Float::NAN, -Float::INFINITY, 2**70, "\xff", "é".b, :a, 2.days,
            { price: [BigDecimal("1e-30")], "on" => Date.new(2030, 1, 31) }]
    assert_equal args.inspect, wait_for_end(LiteralJob.perform_later(*args)).error[:message]
  end

  test "the library hides no constant of the application from a job" do
    assert_empty EchoJob.constants & (Muster::ActiveJob.constants - [:ClassMethods])
  end

  test "a job that a gem autoloads" do
    assert_equal "completed", wait_for_end(Finder::Jobs::Reindex.perform_later).state
  end

  test "a new keyword is an ordinary failure for old code" do
    job = wait_for_end(StoppingJob.set(max_attempts: 2, run_timeout: 60).perform_later(new: 1))
    assert_equal [2, "ArgumentError"], [job.failures, job.error[:code]]
  end

  test "many in one request" do
    assert_equal [3], (request_sizes { Muster.bulk { 3.times { enqueue_delayed(EchoJob) } } })
    next unless ActiveJob.respond_to?(:perform_all_later)

    jobs = [EchoJob.new.set(wait: 60), EchoJob.new("x" * 300_000), EchoJob.new]
    sent = request_sizes do
      assert_raises(Muster::SubmitManyError) { ActiveJob.perform_all_later(jobs) }
    end
    assert_equal [[3], [true, false, true]], [sent, jobs.map(&:successfully_enqueued?)]
    assert_equal %w[scheduled parked], [show(jobs.first)["state"], wait_for_end(jobs.last).state]
  end

  test "deliver_later" do
    assert_equal "completed",
                 wait_for_end(Mailer.hello(User.create!(name: "grace")).deliver_later).state
    assert_includes File.read("tmp/mails/grace@example.org"), "Hello"
  end

  test "bare arguments work, and args cannot name a class" do
    other = { arguments: [2], job_class: "Shop::StoppingJob" }
    { [1] => ["1"], {} => [], other => ["2"] }.each do |args, arrived|
      id = Muster.submit("Shop::EchoJob", args).id
      assert_equal arrived, Muster.wait(id, timeout: 30).checkpoint.first
    end
  end

  test "plain jobs run within the executor" do
    results = PlainJob.perform_bulk([[]] * 12).map { Muster.result(_1, timeout: 30) }
    assert_equal [["old", true, nil]], results.uniq
  end

  test "Puma's workers submit after their parent has" do
    ids = [enqueue_delayed(EchoJob).provider_job_id]
    puma = fork { run_puma { enqueue_delayed(EchoJob).provider_job_id } }
    ids += Array.new(8) { Thread.new { Timeout.timeout(60) { ask_puma } } }.map(&:value)
    ids << enqueue_delayed(EchoJob).provider_job_id
    assert_equal 10, ids.grep(/\A\w{13}\z/).uniq.size
  ensure
    Process.kill(:TERM, puma)
    Process.wait(puma)
  end

  def run_puma
    configuration = Puma::Configuration.new do |puma|
      puma.workers 2
      puma.preload_app!
      puma.bind "unix://puma.sock"
      puma.app { [200, {}, [yield]] }
    end
    $stdout.reopen(File::NULL) # Puma 5 and 6 have no option in common that silences them.
    Puma::Launcher.new(configuration).run
  ensure
    exit!
  end

  def ask_puma
    UNIXSocket.open("puma.sock") { _1.write("GET / HTTP/1.0\r\n\r\n") && _1.read.lines.last }
  rescue Errno::ENOENT, Errno::ECONNREFUSED
    sleep 0.01
    retry
  end
end

# Tests that jobs are enqueued only after the transaction commits.
class TransactionTest < MusterTest
  test "jobs wait for the commit, and go together without those of a savepoint" do
    jobs = []
    sent = request_sizes do
      User.transaction do
        jobs << enqueue_delayed(EchoJob)
        User.transaction(requires_new: true) do
          jobs << enqueue_delayed(EchoJob)
          raise ActiveRecord::Rollback
        end
        User.transaction(requires_new: true) { jobs << enqueue_delayed(EchoJob) }
        PlainJob.perform_in(60)
        assert_empty jobs.filter_map(&:provider_job_id)
      end
    end
    assert_equal [[3], [false, true, false]], [sent, jobs.map { _1.provider_job_id.nil? }]
  end

  test "jobs from before_commit go with the others" do
    user = User.create!(name: "touched")
    user.define_singleton_method(:before_committed!) { 2.times { PlainJob.perform_in(60) } }
    sent = request_sizes do
      user.transaction { enqueue_delayed(EchoJob) && user.update!(name: "b") }
    end
    assert_equal [3], sent
  end

  test "a refusal that cannot be known beforehand raises from the commit" do
    PlainJob.set(idempotency_key: "taken").perform_async(1)
    assert_raises(Muster::SubmitManyError) do
      User.transaction { PlainJob.set(idempotency_key: "taken").perform_async(2) }
    end
  end

  test "only a job's own class can opt out" do
    default = ActiveJob::Base.enqueue_after_transaction_commit
    %i[never always].product([false, true, nil, :never, :always, :default]) do |base, own|
      ActiveJob::Base.enqueue_after_transaction_commit = base
      parent = Class.new(EchoJob) { self.enqueue_after_transaction_commit = own unless own.nil? }
      job = Class.new(parent) { def self.name = "Unserved" }
      assert_equal [false, :never].include?(own), sent_despite_rollback?(job), [base, own]
      assert_not sent_despite_rollback?(job.set(after_commit: true))
      assert sent_despite_rollback?(job.set(after_commit: false))
    end
  ensure
    ActiveJob::Base.enqueue_after_transaction_commit = default
  end

  def sent_despite_rollback?(job)
    request_sizes { User.transaction { job.perform_later && raise(ActiveRecord::Rollback) } }.any?
  end

  test "a transaction counts within another role, which has its own handler up to Rails 7.0" do
    ActiveRecord::Base.try(:legacy_connection_handling=, true)
    User.transaction do
      job = ActiveRecord::Base.connected_to(role: :reading) { enqueue_delayed(EchoJob) }
      assert_nil job.provider_job_id
    end
  ensure
    ActiveRecord::Base.try(:legacy_connection_handling=, false)
  end

  test "the transaction around a test does not count" do
    User.transaction(joinable: false) { assert enqueue_delayed(EchoJob).provider_job_id }
  end
end

# A submit that waits for a commit raises at once if the broker would refuse it, and only then.
class RefusalTest < MusterTest
  SEED = Integer(ENV.fetch("MUSTER_SEED") { rand(1_000_000) })
  OPTIONS = {
    priority: [0, 9, 10], max_attempts: [0, 1], delay: [0, 60, 1e9], at: [Time.now + 3600],
    run_timeout: [0, 1, "50d"], expires_in: [0, 60], meta: ["m" * 1024, "m" * 1025],
    backoff: %w[fixed:1s linear:1s:1m30s none 30s], traceparent: %w[none 00-1],
    group_key: ["g", "g" * 257], ordered: [true, false], skip_parked: [true, false],
    unique_key: ["u"], unique_until: %w[started ended none never], debounce: [0, 60],
    debounce_max: [30, 60], batch: %w[a b], keep_result: [true, false], after: [%w[a], %w[c]],
    run_if: %w[completed ended none always], expect: [0, 1]
  }.freeze

  def refusal_code(...)
    Muster.submit("unserved", ...)
    nil
  rescue Muster::SubmitError => e
    e.code if %w[invalid too_big].include?(e.code) # Other errors depend on existing jobs.
  end

  def refusal_code_in_transaction(...)
    code = nil
    User.transaction do
      code = refusal_code(...)
      raise ActiveRecord::Rollback
    end
    code
  end

  test "options" do
    random = Random.new(SEED)
    400.times do
      names = OPTIONS.keys.sample(random.rand(1..3), random:)
      names << :unique_key if random.rand(3).zero?
      options = names.to_h { [_1, OPTIONS[_1].sample(random:)] }
      assert_equal refusal_code(**options).nil?, refusal_code_in_transaction(**options).nil?,
                   "MUSTER_SEED=#{SEED}: #{options}"
    end
  end

  test "args, to the byte" do
    numbers = [5, 7, 8, 15, 16, 31, 32, 63].flat_map { [(2**_1) - 1, 2**_1, -(2**_1), 1 - (2**_1)] }
    sized = [15, 16, 31, 32, 255, 256].flat_map { ["x" * _1, [nil] * _1, (1.._1).index_by(&:to_s)] }
    args = ->(size) { [*numbers, -33, -129, 1.5, true, "é\n", *sized, "x" * size] }
    most = (200_000..300_000).bsearch { !refusal_code_in_transaction(args[_1 + 1]).nil? }
    assert_equal [nil, "too_big", "too_big"],
                 [refusal_code(args[most]), refusal_code(args[most + 1]),
                  refusal_code_in_transaction(args[most + 1])]
  end

  test "settings, and nothing while the limit is unknown" do
    Process.wait(fork do
      Muster.config.url = "nonsense"
      malformed = refusal_code_in_transaction
      Muster.config.url = "#{ENV.fetch("MUSTER_URL")}/v1/without/info"
      exit!(malformed == "invalid" && refusal_code_in_transaction("x" * 300_000).nil?)
    end)
    assert_predicate Process.last_status, :success?
  end
end

# Tests how jobs end, and what error trackers receive.
class OutcomeTest < MusterTest
  # For each exception: the job's final state, and the error that is reported.
  OUTCOMES = { "Snooze" => ["scheduled"], "Hold" => ["scheduled"], "nested" => ["scheduled"],
               "Discard" => ["cancelled"], "Stopped" => ["cancelled"],
               "Park" => %w[parked Muster::Park], "TypeError" => %w[parked TypeError],
               "IOError" => %w[parked IOError] }.freeze

  test "in an Active Job with handlers" do
    OUTCOMES.merge("handler" => ["scheduled"]).each do |how, expected|
      name = "active #{how}"
      job = EndingJob.set(max_attempts: 1, group_key: name).perform_later(how, name)
      assert_outcome(job.provider_job_id, name, *expected)
      assert_equal how == "IOError" ? 2 : 1, count_tries(name), name
      assert_equal 0, count_tries("discarded #{name}"), name if expected == ["scheduled"]
    end
  end

  test "a time limit is a failure, and a handler for Exception gets its Stopped" do
    id = SlowJob.perform_later.provider_job_id
    assert_outcome(id, "stopped: timeout", "parked", "Muster::Stopped")
    next if Rails.version < "7" # its handlers get only a StandardError

    optional = OptionalJob.perform_later
    assert_match "discard: Muster::Stopped", wait_for_end(optional).attempts.last[:log]
  end

  test "in a plain job" do
    OUTCOMES.merge("NotImplementedError" => %w[parked NotImplementedError]).each do |how, expected|
      name = "plain #{how}"
      assert_outcome(PlainEndingJob.set(max_attempts: 1, group_key: name).perform_async(how, name),
                     name, *expected)
    end
  end
end

# Tests which errors Active Job retries, and which muster does.
class RetryTest < MusterTest
  test "each error is retried by one side only" do
    { ["IOError", 3] => ["completed", 4], ["IOError", 9] => ["parked", 4],
      ["KeyError", 9] => ["cancelled", 1], ["TypeError", 9] => ["parked", 2] }.each do |given, fate|
      job = wait_for_end(FlakyJob.perform_later(given.join, *given))
      assert_equal fate, [job.state, count_tries(given.join)]
      assert_equal given.first, job.error[:code] if job.state == "parked"
    end
  end

  test "a retry keeps its place in its group, and its unique key" do
    first = FlakyJob.set(ordered: true, unique_key: "one", unique_until: "ended")
                    .perform_later("place", "IOError", 2)
    second = FlakyJob.set(ordered: true).perform_later("place", "KeyError", 2)
    assert_equal [%w[completed completed], 4],
                 [[first, second].map { wait_for_end(_1).state }, count_tries("place")]
  end

  test "a retry waits, and its error is in the log" do
    job = FlakyJob.perform_later("wait", "RangeError", 1)
    wait_until { show(job)["state"] == "scheduled" }
    assert_in_delta 1.hour.from_now, Time.iso8601(show(job)["run_at"]), 60
    assert_includes show(job).to_json, "RangeError: no luck"
  end

  test "a job that is stopped at its time limit continues" do
    job = wait_for_end(StoppingJob.perform_later)
    assert_equal %w[completed timeout], [job.state, job.attempts.first[:code]]
  end

  test "a retry in another queue stays in its batch" do
    FlakyJob.set(batch: "moved").perform_later("moved", "ZeroDivisionError", 9)
    wait_until { Muster.batch("moved").then { _1.parked == 1 && _1.completed == 1 } }
    assert_equal [2, 2], [Muster.batch("moved").members, count_tries("moved")]
  end
end

# Durable steps in an Active Job.
class StepsTest < MusterTest
  # For each way in which a step goes wrong: the job's final state, and the reported error.
  WRONG = { "KeyError" => ["cancelled"], "TypeError" => %w[parked TypeError],
            "attempts" => %w[parked Muster::StepError], "record" => %w[parked Muster::Park],
            "transaction" => %w[parked Muster::Park] }.freeze

  def approve_and_check(job, user)
    id = job.provider_job_id
    Muster.send_signal(id, "approved", "Ada")
    assert_equal ["completed", "shipped by Ada"], [wait_for_end(job).state, user.reload.name]
    assert_equal %w[charge around after].map { "#{id} #{_1}" },
                 User.where("name LIKE ?", "#{id} %").order(:id).pluck(:name)
  end

  test "a retry keeps the steps, and a wait is no error for anybody" do
    job = OrderJob.perform_later(user = User.create!)
    wait_until { show(job).dig("waits", "reason") == "signal" }
    approve_and_check(job, user)
    assert_outcome(job.provider_job_id, "the run was halted|run again later", "completed")
    log = read_lines("log/development.log").grep(/#{job.job_id}/)
    assert_operator log.grep(/Performed/).size, :>=, 3
    assert_empty log.grep(/Error performing/).grep_v(/IOError/)
  end

  test "a step that goes wrong" do
    WRONG.each do |how, expected|
      name = "wrong #{how}"
      assert_outcome(WrongStepJob.perform_later(how, name).provider_job_id, name, *expected)
    end
  end

  test "the fake, within the transaction around a test" do
    Muster::ActiveJob.register
    User.transaction(joinable: false) do
      Muster.fake { approve_and_check(OrderJob.perform_later(user = User.create!), user) }
      raise ActiveRecord::Rollback
    end
  end

  test "without muster, the error says what to do" do
    error = assert_raises(Muster::Error) { WrongStepJob.perform_now("any", "any") }
    assert_match "Muster.fake", error.message
  end
end

# Failure handlers and schedules.
class HandlerTest < MusterTest
  def failure_jobs(job) = Muster.list_jobs(kind: "#{job}:failed")
  def trigger_and_wait(name) = Muster.wait(Muster.api("POST", "schedules/#{name}/trigger")["job"])

  test "on_failure follows retry_on, and not discard_on or a block" do
    user = User.create!(name: "Grace")
    %w[KeyError RangeError].each { wait_for_end(GuardedJob.perform_later(user, error: _1)) }
    assert_empty failure_jobs(GuardedJob)
    %w[TypeError IOError ZeroDivisionError].each.with_index(1) do |error, count|
      I18n.with_locale(:de) { Time.use_zone("Hawaii") { GuardedJob.perform_later(user, error:) } }
      wait_until { failure_jobs(GuardedJob).size == count }
      locale = error == "ZeroDivisionError" ? "en" : "de" # Rails drops the locale on a retry.
      assert_equal [GuardedJob.name, error, "Grace", error, locale, "Hawaii", true],
                   Muster.wait(failure_jobs(GuardedJob).first.id, timeout: 30).checkpoint
    end
  end

  test "a schedule has the prefix, records, keywords and the inherited handler" do
    user = User.create!(name: "Alan")
    heir = { job: HeirJob, cron: "@yearly", args: [user, { error: "IOError" }] }
    Muster.put_schedule("heir", heir)
    assert_equal %w[shop_heirs IOError],
                 trigger_and_wait("heir").then { [_1.queue, _1.error[:code]] }
    assert_equal [HeirJob.name, "IOError", "Alan", "IOError"],
                 Muster.wait(failure_jobs(HeirJob).first.id, timeout: 30).checkpoint.first(4)
    Muster.put_schedule("heir", { **heir, queue: :other, priority: 1 })
    stored = Muster.api("GET", "schedules/heir")["entry"]
    assert_equal ["shop_other", 1], stored.values_at("queue", "priority")
  end

  test "each run of a schedule has its own job_id" do
    Muster.put_schedule("ids", job: IdJob, every: 1000.days, overlap: :allow)
    assert_equal 2, Array.new(2) { trigger_and_wait("ids").error[:message] }.uniq.size
  end

  test "a key is looked up in the queue with the prefix" do
    job = HeirJob.set(unique_key: "mine", wait: 1.hour).perform_later
    assert_equal [job.provider_job_id], Muster.list_jobs(job: HeirJob, unique_key: "mine").map(&:id)
  end
end

# Tests that jobs run which were submitted before their class was renamed.
class AliasTest < MusterTest
  test "an alias of a class or of its namespace" do
    %w[Shop::FormerPlainJob Store::PlainJob Store::FormerPlainJob Shop::ProxyJob].each do |kind|
      assert_equal "old", Muster.result(Muster.submit(kind).id, timeout: 30).first
    end
  end

  test "an Active Job with retries and a failure handler" do
    args = GuardedJob.new(User.create!(name: "renamed"), error: "IOError").serialize
    kind = "Shop::FormerGuardedJob"
    id = Muster.submit(kind, args, on_failure: "#{kind}:failed").id
    assert_equal "IOError", Muster.wait(id, timeout: 30).error[:code]
    handler = Muster.wait(Muster.list_jobs(kind: "#{kind}:failed").first.id, timeout: 30)
    assert_equal %w[Shop::GuardedJob IOError renamed], handler.checkpoint.first(3)
  end
end

# Tests with stand-ins for what the latest versions of Rails and Sentry do.
class LatestVersionsTest < MusterTest
  # Rails 8.1 postpones perform_all_later by itself.
  module Postpone
    def perform_all_later(*jobs)
      return super unless jobs.flatten.all? { _1.class.enqueue_after_transaction_commit == true }

      ActiveRecord.after_all_transactions_commit { super }
    end
  end

  CommittedJob = Class.new(ActiveJob::Base) { self.enqueue_after_transaction_commit = true }
  TracedJob = Class.new(ActiveJob::Base) { def serialize = super.merge("_sentry" => job_id) }

  if ActiveJob.respond_to?(:perform_all_later)
    ActiveJob.singleton_class.prepend(Postpone)

    test "perform_all_later runs sql within the transaction" do
      within = []
      sql = ->(*) { within << User.connection.transaction_open? }
      User.transaction { ActiveJob.perform_all_later(CommittedJob.new.set(sql:)) }
      assert_equal [true], within
    end
  end

  test "Rails still waits for the commit with other adapters" do
    assert Class.new(CommittedJob) { self.queue_adapter = :inline }.enqueue_after_transaction_commit
  end

  test "Sentry's trace does not make a repeated submit conflict with its key" do
    jobs = Array.new(2) { TracedJob.set(idempotency_key: "traced").perform_later }
    assert_equal(*jobs.map(&:provider_job_id))
  end
end
