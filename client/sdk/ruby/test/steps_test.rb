# frozen_string_literal: true

require "minitest/autorun"
require "muster"
require "set"
require "timeout"

# The helpers of the tests below.
class StepsCase < Minitest::Test
  # Is called by other jobs.
  class Add
    include Muster::Job
    muster_options queue: "math", max_attempts: 1

    def perform(left, right) = left + right
  end

  def setup
    @jobs = Muster.fake
    @seen = []
  end

  def teardown
    @jobs.restore
    Muster.config.hooks.clear
  end

  def submit(**options, &handler)
    Muster.register("steps") { |_, run| handler.call(run.steps) }
    Muster.submit("steps", max_attempts: 1, **options).id
  end

  def run_to_end(...) = Muster.wait(submit(...))

  def assert_misuse(pattern, &handler)
    job = run_to_end(max_attempts: 9, &handler)
    assert_equal ["parked", 1, "invalid_step"], [job.state, job.failures, job.error[:code]]
    assert_match pattern, job.error[:message]
  end
end

# Durable steps, as far as they are Ruby's own. The conformance suite has what all libraries share.
class StepsTest < StepsCase
  def test_the_first_run_gets_what_a_replay_gets
    run_to_end do |steps|
      @seen << steps.run(:paid) { next { id: [1.0] } }.tap { _1["id"] << 2 }
      steps.sleep("nap", 1)
    end
    assert_equal [{ "id" => [1.0, 2] }] * 2, @seen
  end

  def test_a_jump_out_of_the_block_parks
    assert_misuse(/\Astep a: .*use `next`/) { _1.run("a") { break } }
    assert_misuse(/\Astep a: .*use `next`/) { |steps| catch { |tag| steps.run("a") { throw tag } } }
    assert_misuse(/\Astep a: .*use `next`/) { return_from_step(_1) }
  end

  def return_from_step(steps) = steps.run("a") { return 1 }

  def test_wrong_arguments_park_before_the_work
    assert_misuse(/\Astep a: a block is required/) { _1.run("a") }
    assert_misuse(/\Astep a: the attempts option must be .*, got 0/) do |steps|
      steps.run("a", attempts: 0) { @seen << 1 }
    end
    assert_misuse(/\Astep a: .*1h30m/) { _1.sleep("a", "soon") }
    assert_misuse(/\Astep a: expected a job class .*, got String/) { _1.call("a", String) }
    assert_misuse(/\Astep a: .*expected an array/) { _1.call_many("a", Add, nil) }
    assert_misuse(/\Astep a: unknown option/) { _1.call("a", Add, left: 1) }
    [nil, "", "\xff", "a\n", "é" * 65].each do |name|
      assert_misuse(/\Astep .*name/m) { _1.run(name) { @seen << 1 } }
    end
    assert_empty @seen
  end

  def test_a_bulk_belongs_inside_of_a_step
    assert_misuse(/\Astep a: .*bulk/) { |steps| Muster.bulk { steps.run("a") { 1 } } }
    job = run_to_end { _1.run("a") { Muster.bulk { Add.perform_async(1, 2) }.size } }
    assert_equal 1, job.result
  end

  def test_a_rescued_halt_changes_nothing
    job = run_to_end do |steps|
      steps.run("a") { raise IOError, "no luck" }
    rescue Muster::Halt
      assert_raises(Muster::Halt) { steps.run("b") { @seen << 1 } }
      raise Muster::Discard
    end
    assert_equal [{ code: "IOError", message: "no luck" }, []], [job.error, @seen]
    refute_match "Halt", job.attempts.last[:log]
  end

  def test_an_outcome_in_a_step_is_no_try
    job = run_to_end { _1.run("a", attempts: 1) { (@seen << 1).one? ? raise(Muster::Snooze) : 2 } }
    assert_equal [2, 1], [job.result, job.steps.first[:tries]]
  end

  def test_a_killed_thread_does_not_park_its_job
    job = run_to_end do |steps|
      Thread.new { steps.run("a") { Thread.exit } }.join
      steps.run("b") { 1 }
    end
    assert_equal 1, job.result
  end

  def test_a_step_after_its_run_is_skipped
    steps = nil
    run_to_end { (steps = _1).run("a") { 1 } }
    assert_output(nil, /step late was skipped/) do
      assert_raises(Muster::Halt) { steps.run("late") { flunk } }
    end
  end

  def test_a_class_is_called_with_its_options
    job = run_to_end { [_1.call("one", Add, 1, 2), _1.call_many("two", Add, [[1, 1], [2, 2]])] }
    assert_equal [3, [2, 4]], job.result
    assert_equal ["math"], Muster.list_jobs(kind: Add.name).map(&:queue).uniq
  end

  def test_only_an_ordered_caller_holds_up_its_group
    group = { queue: "math", group_key: 7 }
    job = run_to_end(**group) { _1.call("a", Add, 1, 2, **group, ordered: true) }
    assert_equal 3, job.result
    job = run_to_end(queue: "math", unique_key: 8) { _1.call("a", Add, 1, 2, group_key: 8) }
    assert_match(/\Astep a: .*same ordered group/, job.error[:message])
  end

  def test_a_result_that_was_not_stored_is_an_error
    Muster.register("now") { Time.now }
    assert_match(/\Astep a: .*class Time/, run_to_end { _1.call("a", "now") }.error[:message])
  end

  def test_a_parked_child_keeps_its_caller_waiting
    id = submit { _1.call("a", Add, 1, nil) }
    assert_match "still scheduled", assert_raises(Muster::Error) { Muster.wait(id) }.message
    Muster.cancel(Muster.list_jobs(state: "parked").first.id)
    assert_equal "Muster::StepError", Muster.wait(id).error[:code]
  end

  def test_hooks_see_errors_but_neither_waits_nor_the_collector
    Muster.config.hooks << Struct.new(:seen) do
      def submit(jobs) = seen.concat(jobs.map(&:kind)) && yield

      def run(run)
        yield
      rescue Exception => e # rubocop:disable Lint/RescueException
        seen << run.failure(e)&.class
        raise
      end
    end.new(@seen)
    run_to_end { _1.call("a", Add, 1, 2) && _1.run("b") { raise IOError } }
    assert_equal ["steps", Add.name, nil, IOError], @seen
  end

  def test_run_stops_at_a_wait_and_then_lets_it_time_out
    id = submit { [_1.sleep("a", "1d"), _1.wait("b", timeout: 1), _1.wait("c", timeout: 1)] }
    assert_equal %w[done open], @jobs.run.first.steps.map { _1[:state] }
    assert_equal [true, false], Array.new(2) { Muster.send_signal(id, "b", by: "ada") }
    2.times { @jobs.run }
    assert_equal [nil, { "by" => "ada" }, nil], Muster.find(id).result!
  end

  def test_an_inline_job_goes_on_at_a_signal
    @jobs.inline = true
    id = submit { [_1.call("a", Add, 1, 2), _1.wait("b", timeout: 1)] }
    Muster.send_signal(id, :b)
    assert_equal [3, true], Muster.find(id).result!
  end
end

# A run never contradicts an earlier one.
class SagaTest < StepsCase
  def test_plain_data_is_converted
    value = { 1 => Struct.new(:state).new(:ok), on: Set[Date.new(2026, 1, 2)], at: Time.utc(2026) }
    assert_equal({ "1" => { "state" => "ok" }, "on" => ["2026-01-02"],
                   "at" => "2026-01-01T00:00:00.000Z" },
                 run_to_end { _1.run("a") { value } }.result)
    assert_equal run_to_end { _1.run("a") { Add.submit(1, 2) } }.result["id"], @jobs.all.last.id
  end

  def test_any_other_value_parks_only_when_it_is_read
    [BasicObject.new, [].tap { _1 << _1 << _1 }, Float::NAN, "\xff", { nil => 1 }].each do |value|
      job = run_to_end do |steps|
        unstored = steps.run("a") { value }
        assert_output(/step a/) { p unstored }
        steps.run("b") { [unstored] }
      end
      assert_equal "completed", job.state
      [:size, :to_json, -> { "at #{_1}" }, -> { JSON.parse(_1) },
       -> { _1 != 1 }, -> { _1 in { id: 1 } }].each do |read|
        assert_misuse(/\Astep a: the return value was not stored/) do |steps|
          steps.run("a") { value }.then(&read)
        end
      end
    end
  end

  def test_bytes_that_are_utf8_become_text
    assert_equal({ "é" => ["ü"] }, run_to_end { _1.run("a") { { "é".b => ["ü".b] } } }.result)
    assert_misuse(/not valid UTF-8/) { _1.run("a") { "\xff".b }.size }
  end

  def test_a_wait_may_name_itself_among_its_signals
    id = submit { [_1.wait(:a, signal: "a", timeout: 1), _1.wait_any("b", %i[a b])] }
    2.times { @jobs.run }
    Muster.send_signal(id, "a", 1)
    assert_equal [nil, ["a", 1]], Muster.result(id)
    assert_equal ["a (wait)", "b (wait)", "a"], Muster.find(id).steps.map { _1[:name] }
  end

  # A stored error may name any class, but only an exception may be allocated.
  class NoException
    def self.allocate = raise(Minitest::Assertion, "it was allocated")
  end

  def test_only_an_exception_is_restored
    id = submit { _1.run("a") { flunk } }
    message = "#{NoException}: x"
    Muster.find(id).add_step("a", "run")[:error] = { code: "muster.given_up", message: }
    assert_equal "invalid_step", Muster.wait(id).error[:code]
  end

  def test_the_code_of_a_park_is_never_reserved
    park = Muster::Park.new(code: "muster.unstored")
    job = run_to_end { _1.run("a", attempts: 1) { raise park } }
    assert_equal "Muster::StepError", job.error[:code]
  end

  def test_a_timeout_around_a_step_starts_no_compensation
    [nil, IOError].each do |type|
      job = run_to_end do |steps|
        Timeout.timeout(0.05, type) { steps.run("a") { sleep } }
      rescue StandardError
        steps.run("undo") { @seen << 1 }
      end
      assert_equal ["parked", []], [job.state, @seen]
    end
  end

  def test_the_step_of_a_killed_thread_does_not_run_again
    assert_misuse(/\Astep a: an earlier run abandoned/) do |steps|
      Thread.new do
        steps.run("a") { (@seen << 1) && Thread.exit }
      rescue Muster::Halt
        nil
      end.join
      steps.sleep("b", 1)
    end
    assert_equal [1], @seen
  end
end

# A call that times out raises only when all jobs below it have stopped.
class CallTimeoutTest < StepsCase
  # Returns a caller that is about to time out, and the chain of three jobs below it.
  def start_chain
    Muster.register("chain") do |left, run|
      left.zero? ? run.steps.wait("never") : run.steps.call("next", "chain", left - 1)
    end
    submit { _1.call("a", "chain", 2, timeout: 1) }
    @jobs.run
    @jobs.all.reject(&:collector?)
  end

  def test_the_calls_of_children_are_cancelled_too
    caller, *chain = start_chain
    assert_match "timed out", Muster.wait(caller.id).error[:message]
    assert_equal %w[cancelled] * 3, chain.map(&:state)
  end

  # In muster, a job is cancelled at once, but stays pending in its batch while its handler runs.
  def test_a_cancelled_job_that_still_runs_is_awaited
    3.times do |depth|
      @jobs.clear
      caller, *chain = start_chain
      chain[depth].define_singleton_method(:batch_category) { :pending }
      3.times { @jobs.run }
      chain[depth].singleton_class.remove_method(:batch_category)
      assert_equal "scheduled", caller.state
      assert_match "timed out", Muster.wait(caller.id).error[:message]
    end
  end
end
