# frozen_string_literal: true

require "minitest/autorun"
require "muster"

# What is Ruby's own. The conformance suite has what all libraries share.
class LibraryTest < Minitest::Test
  # Returns its arguments.
  class Echo
    include Muster::Job
    muster_options queue: :mail, max_attempts: 2

    def perform(*args) = args
  end

  # Inherits options, but not the kind.
  class Sync < Echo
    muster_options kind: "crm.sync", group_key: ->(user, _) { user }, ordered: true
  end

  def setup = @jobs = Muster.fake

  def teardown
    @jobs.restore
    Muster.config.hooks.clear
  end

  def error_message(&action) = assert_raises(Muster::Error, &action).message

  def run_attempt(&handler)
    Muster.register("once", &handler)
    Muster.wait(Muster.submit("once", max_attempts: 1).id)
  end

  def test_values_that_json_would_change_are_refused_by_name
    circle = [].tap { _1 << _1 }
    { :a => "class Symbol", Time.now => "class Time", 1r => "class Rational", Float::NAN => "NaN",
      2**64 => "64 bits", "\xff" => "UTF-8", "é".b => "UTF-8", circle => "circular",
      { a: 1 } => "key :a", { 1 => 1 } => "key 1" }.each do |value, why|
      message = error_message { Echo.perform_async(1, { "to" => [value] }) }
      assert_match(/\ALibraryTest::Echo: args\[1\]\["to"\]\[0\].*#{why}/, message)
    end
    assert_match "args[1][0]", (error_message { Echo.perform_bulk([[1], [:a]]) })
    assert_empty @jobs.all
  end

  def test_values_arrive_as_they_were_at_the_submit
    args = [2**63, -0.0, "é".encode("ISO-8859-1"), { "json_class" => "String" }]
    id = Echo.perform_async(args)
    args.clear
    assert_equal [[2**63, -0.0, "é", { "json_class" => "String" }]], Muster.result(id)
  end

  def test_wrong_options_say_what_to_use
    { { retry: 3 } => "max_attempts", { delay: "1.5s" } => "1h30m", { delay: -1 } => "seconds",
      { queue: "a b" } => "letters", { group_key: [] } => "integer", { at: true } => "Time",
      { ordered: 1 } => "true or false", { priority: "1" } => "integer" }.each do |options, hint|
      assert_match hint, (error_message { Echo.set(**options).perform_async })
    end
  end

  def test_times_as_in_sidekiq
    [1.5, -3, "1h", Time.at(2e9, in: "+02:00"), 2e9].each { Echo.perform_in(_1) }
    Echo.set(wait: 60).perform_async
    times = @jobs.all.map { _1.options[:delay] || _1.options[:at] }
    assert_equal ["1500ms", "0ms", "3600000ms", *["2033-05-18T03:33:20.000Z"] * 2, "60000ms"], times
  end

  def test_a_subclass_inherits_options
    Sync.set(idempotency_key: "k").perform_bulk([[7, 1], [8, 1]])
    assert_equal [[7, 1], [8, 1]], @jobs.of("crm.sync")
    assert_equal({ queue: "mail", max_attempts: 2, group_key: "8", ordered: true,
                   idempotency_key: "k/2" }, @jobs.all.last.options)
    assert_equal ["mail"], Muster.handlers["crm.sync"].queues
  end

  def test_args_of_other_languages
    results = [{}, { name: "Ada" }, 1].map { Muster.submit(Echo.name, _1).result }
    assert_equal [[], [{ "name" => "Ada" }], [1]], results
  end

  def test_an_unknown_kind_is_not_looked_up
    Object.autoload(:Unregistered, "/no/such/file")
    answer = Muster::Run.new({ "kind" => "Unregistered" }) { nil }.perform
    assert_equal "this process has no handler for job kind Unregistered",
                 answer.dig(:error, :message)
  end

  def test_bulk_sends_all_or_nothing
    stored = Muster.bulk do
      assert_nil Echo.perform_async(1)
      Muster.bulk { Echo.perform_async(2) }
      assert_raises(IOError) { Muster.bulk { Echo.perform_async(3) || raise(IOError) } }
      assert_empty @jobs.all
    end
    assert_equal [[1], [2]], stored.map(&:result)
  end

  def test_bulk_sends_when_its_block_is_left_early
    Muster.bulk { Echo.perform_async(1) || break }
    catch(:halt) { Muster.bulk { Muster.bulk { Echo.perform_async(2) || throw(:halt) } } }
    assert_equal [[1], [2]], @jobs.of(Echo)
  end

  def test_a_child_neither_joins_nor_sends_the_bulk_of_its_parent
    child = nil
    Muster.bulk { Echo.perform_async(1) || (child = fork) || Echo.perform_async(2) }
    exit!(@jobs.of(Echo) == [[2]]) unless child
    assert_equal [true, [[1]]], [Process.wait2(child).last.success?, @jobs.of(Echo)]
  end

  def test_a_typo_shows_no_args
    run = Muster::Run.new({ "id" => "1", "kind" => "mail", "args" => "secret" })
    error = assert_raises(NoMethodError) { run.job_id }
    refute_match "secret", error.message + run.inspect
  end

  def test_whatever_a_job_raises_is_its_failure
    assert_equal "SystemExit", run_attempt { exit }.error[:code]
    assert_equal "LoadError", run_attempt { require "no/such/file" }.error[:code]
    assert_equal "a\uFFFD", run_attempt { raise "a\xff".b }.error[:message]
    assert_equal "b\uFFFD", run_attempt { raise "b\xff" }.error[:message]
    faulty = IOError.new.tap { _1.define_singleton_method(:message) { raise "no response" } }
    assert_equal({ code: "IOError", message: "no response" }, run_attempt { raise faulty }.error)
  end

  def test_a_parked_job_has_a_code_and_no_result
    assert_equal "parked", run_attempt { raise Muster::Park.new(code: "") }.error[:code]
    assert_equal "parked", assert_raises(Muster::JobFailed) { @jobs.all.last.result! }.code
  end

  def test_the_last_value_of_perform_need_not_be_json
    unreadable = Class.new(Hash) { def keys = raise(NotImplementedError) }.new
    [[Time.now, "class Time"], [(1..).lazy, "Lazy"], [[].tap { _1 << _1 }, "circular"],
     ["x" * (16 << 20), "too large"], [BasicObject.new, "NoMethodError"],
     [unreadable, "NotImplementedError"]].each do |value, why|
      Class.new(Echo) { define_method(:perform) { value } }.muster_options(kind: "last")
      job = Muster.wait(Muster.submit("last").id)
      error = assert_raises(Muster::Error) { job.result! }
      assert_equal %w[completed invalid_result], [job.state, error.code]
      [error.message, job.attempts.first[:log]].each { assert_match why, _1 }
    end
  end

  def test_a_missing_result_spares_the_rest_of_its_batch
    Muster.register("kept") { _1 || Time.now }
    Muster.submit_many("kept", [nil, 1], batch: "b", keep_result: true)
    @jobs.run
    missing, kept = Muster.batch_results("b").to_a
    assert_match "class Time", (error_message { missing.result })
    assert_equal 1, kept.result
  end

  def test_a_job_that_has_seen_its_stop_is_not_complete
    assert_equal "cancelled", run_attempt { |_, run| Muster.cancel(run.id) && run.stopped? }.state
    assert_equal "completed", run_attempt { |_, run| Muster.cancel(run.id) && nil }.state
  end

  def test_the_logger_follows_the_job_into_fibers
    job = run_attempt { Enumerator.new { _1 << Muster.logger.info("hello") }.next }
    assert_match(/INFO.*hello\n/, job.attempts.first[:log])
    assert_nil Muster.current_run
  end

  def test_hooks_change_options_but_not_results
    hook = Class.new do
      def submit(jobs) = jobs.each { _1.options[:meta] = "tenant" }.then { yield && nil }
      def run(run) = yield && run.log(run.meta)
    end
    Muster.config.hooks << hook.new << Object.new
    job = run_attempt { 1 }
    assert_equal [1, "tenant\n"], [job.result, job.attempts.first[:log]]
  end

  def test_the_fake_runs_each_job_once_and_notices_a_loop
    Muster.register("later") { raise Muster::Snooze, 5 }
    id = Muster.submit("later").id
    assert_equal ["scheduled"], @jobs.run.map(&:state)
    assert_match "possible infinite loop", (error_message { Muster.wait(id) })
  end
end

# Compares the quick way of checking values with the careful one.
class ValuesTest < Minitest::Test
  TEXTS = ["", "a", "\"\n"].freeze
  ODD_TEXTS = ["é😀", "\0", "\xff", "é".b, "é".encode("ISO-8859-1"), "a".encode("UTF-16LE"),
               :a, :"\x00", 1, nil].freeze
  ORDINARY = [*TEXTS, 0, -7, 0.1, -0.0, true, false, nil].freeze
  DEEP = [29, 30, 31].flat_map do |depth|
    [[], {}].map { |innermost| depth.times.reduce(innermost) { |inner, _| [inner] } }
  end.freeze
  SUBCLASSES = [[1], { "a" => 1 }].map do |items|
    Class.new(items.class) { def [](_) = :other }.new.replace(items)
  end.freeze
  ODD = [*ODD_TEXTS, *DEEP, 2**63, 2**64, -(2**63), -(2**63) - 1, Float::NAN, Float::INFINITY, 1r,
         Time.at(0), Object.new, *SUBCLASSES].freeze

  def setup = @random = Random.new(1)

  def choose_odd_or_usual(seldom, usual)
    (@random.rand(4).zero? ? seldom : usual).sample(random: @random)
  end

  def random_value(depth = 0)
    return choose_odd_or_usual(ODD, ORDINARY) if depth == 3 || @random.rand(3).zero?

    items = Array.new(@random.rand(4)) { random_value(depth + 1) }
    @random.rand(2).zero? ? items : items.to_h { [choose_odd_or_usual(ODD_TEXTS, TEXTS), _1] }
  end

  def test_the_quick_way_accepts_nothing_that_has_a_fault
    cases = Array.new(10_000) { random_value }.product([0], [true, false])
    ordinary = cases.select { Muster::Values.send(:plain_json?, *_1) }
    assert_operator ordinary.size, :>, cases.size / 3
    assert_empty(ordinary.select { Muster::Values.send(:find_fault, *_1) }.first(3))
  end
end
