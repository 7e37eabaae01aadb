# frozen_string_literal: true

# Tests how an Active Job ends that is stopped or interrupted. The tests play the worker, whose
# times are too long to wait for; test_hung_jobs.py has the real one.
require "logger"
require "minitest/autorun"
require "muster/active_job"

ActiveJob::Base.queue_adapter = :muster
ActiveJob::Base.logger = Logger.new(nil)
Thread.report_on_exception = false

# Runs one job of the fake in a thread.
class StopsTest < Minitest::Test
  # Takes a lock, and does the work that the test has set.
  class Job < ActiveJob::Base
    class_attribute :work, :events
    around_perform do |_, perform|
      perform.call
    ensure
      events << :unlock
    end
    after_perform { events << :done }

    def perform = work.call(Muster.current_run)
  end

  # A hook that reports errors, and swallows them.
  Tracker = Struct.new(:errors) do
    def run(run)
      yield
    rescue Exception => e # rubocop:disable Lint/RescueException
      errors << run.failure(e).class if run.failure(e)
    end
  end

  def setup
    @jobs = Muster.fake
    @waiting = Queue.new
    Job.rescue_handlers = []
    Job.events = []
    Muster::ActiveJob.register
  end

  def teardown
    @jobs.restore
    Muster.config.hooks.clear
  end

  def track_errors = [].tap { Muster.config.hooks << Tracker.new(_1) }
  def hang(run) = @waiting.push(run) && sleep
  def wait_for_stop(run) = @waiting.push(run) && run.sleep(60)

  def with_broken_cleanup
    yield
  ensure
    raise IOError, "the cleanup is broken"
  end

  # Calls the run's method `how` once the work waits, and returns the key of the answer.
  def answer_after(how, reason, &work)
    Job.work = work
    @id = Job.perform_later.provider_job_id
    TracePoint.new(:return) { @answer = _1.return_value }
              .enable(target: Muster::Run.instance_method(:perform)) do
      Thread.new { @waiting.pop.public_send(how, reason) }
      assert Thread.new { @jobs.run }.join(10), "the job still hangs"
    end
    assert_equal [@id], Muster.list_jobs.map(&:id)
    @answer.keys.first
  end

  def log = Muster.find(@id).attempts.last[:log]

  def test_an_interrupted_job_is_not_retried_as_a_new_one
    Job.retry_on Muster::Stopped, IOError, priority: 7
    assert_equal :error, answer_after(:interrupt, "cancel") { |r| with_broken_cleanup { hang(r) } }
  end

  def test_no_handler_gets_the_interrupt
    Job.rescue_from(Muster::Stopped) { events << :handler }
    assert_equal :release, answer_after(:interrupt, "drain") { hang(_1) }
    assert_equal [:unlock], Job.events
  end

  def test_an_error_after_the_interrupt_is_only_logged
    errors = track_errors
    Job.rescue_from(IOError) { events.push(:handler) && raise(_1) }
    assert_equal :release, answer_after(:interrupt, "drain") { |r| with_broken_cleanup { hang(r) } }
    assert_equal [[:unlock], []], [Job.events, errors]
    assert_equal 1, log.scan("the cleanup is broken").size
  end

  def test_a_step_in_a_thread_is_interrupted_too
    errors = track_errors
    answer = answer_after(:interrupt, "timeout") do |run|
      Thread.new { run.steps.run("a") { hang(run) } }.join
    end
    assert_equal [:error, [:unlock], [Muster::Stopped]], [answer, Job.events, errors]
    assert_match "hang'", log
  end

  def test_a_handler_for_any_exception_gets_a_stop_but_cannot_complete_the_job
    Job.rescue_from(Exception) { events << :handler }
    assert_equal :release, answer_after(:stop, "drain") { wait_for_stop(_1) }
    # Before Rails 7, handlers get only a StandardError.
    assert_equal ActiveJob::VERSION::MAJOR >= 7, Job.events.include?(:handler)
  end

  def test_a_handled_error_in_the_cleanup_does_not_complete_a_stopped_job
    Job.rescue_from(IOError) { nil }
    answer = answer_after(:stop, "drain") { |run| with_broken_cleanup { wait_for_stop(run) } }
    assert_equal :release, answer
  end

  def test_a_hook_cannot_complete_a_stopped_job
    track_errors
    assert_equal :release, answer_after(:stop, "drain") { wait_for_stop(_1) }
  end

  def test_a_stopped_job_is_retried_as_the_same_job
    Job.retry_on IOError, queue: "other"
    answer = answer_after(:stop, "drain") { |run| with_broken_cleanup { wait_for_stop(run) } }
    assert_equal :snooze, answer
  end
end
