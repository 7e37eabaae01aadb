# frozen_string_literal: true

# Steps with Rails: giving up in Active Job's handlers, records as values, signals in transactions.
require_relative "config/environment"
require "minitest/autorun"

# A record in a database of its own.
class Order < ActiveRecord::Base
  establish_connection(adapter: "sqlite3", database: ":memory:")
  connection.create_table(:orders)
end

# An error that cannot be built from a message.
class Declined < StandardError
  attr_reader :status

  def initialize(status:)
    super()
    @status = status
  end

  def message = "status #{status.abs}"
end

# Its shipping fails at first. Each test adds handlers in a subclass.
class SagaJob < ActiveJob::Base
  self.queue_adapter = :muster
  muster_options max_attempts: 6
  cattr_accessor :notes

  def steps = Muster.current_run.steps
  def first_time?(note) = (notes << note).one?(note)
  def fail_shipping = raise(IOError, "no carrier")
  def perform = steps.run("ship") { fail_shipping if first_time?("ship") }

  def refund
    steps.run("refund") { raise EOFError if first_time?("refund") }
    steps.sleep("settle", 1)
  end
end

# The helpers of the tests below.
class SagaTest < Minitest::Test
  def setup = @jobs = Muster.fake
  def teardown = @jobs.restore

  def define_job(&body)
    job = Object.const_set("Saga#{SecureRandom.hex}", Class.new(SagaJob, &body))
    Muster.register(job.name) { |_, run| Muster::ActiveJob::Attempt.new(run).perform }
    job
  end

  # Returns the final state and the notes of a SagaJob with the block as its body.
  def saga(&body)
    SagaJob.notes = []
    @job = Muster.wait(define_job(&body).perform_later.provider_job_id)
    [@job.state, *SagaJob.notes]
  end
end

# A step that a handler has given up on does not run again.
class GivingUpTest < SagaTest
  REFUNDED = %w[completed ship refund refund].freeze
  AROUND = proc do
    retry_on EOFError
    around_perform do |_, perform|
      perform.call
    rescue IOError
      refund
    end
  end
  HANDLERS = { proc { retry_on(IOError, attempts: 1) { |job, _| job.refund } } => "completed",
               proc { discard_on(IOError) { |job, _| job.refund } } => "cancelled",
               proc { rescue_from(IOError) { refund } } => "completed",
               proc { rescue_from(IOError) { refund || raise(_1) } } => "parked",
               AROUND => "completed" }.freeze

  # Ends a run at this write, which is lost, without a chance for the job's handlers.
  def lose_write(number)
    @jobs.define_singleton_method(:write_step) do |*arguments|
      (number -= 1).zero? ? raise(Muster::Pause.new(snooze: true)) : super(*arguments)
    end
  end

  def test_each_handler_gives_up_wherever_it_is_interrupted
    HANDLERS.each do |body, state|
      assert_equal [state, *REFUNDED.drop(1)], saga(&body)
      (1..6).each do |number|
        lose_write(number)
        refute_match(/refund.*ship/, saga(&body).join)
      end
      lose_write(0)
    end
  end

  def test_after_discard_gives_up
    return unless SagaJob.respond_to?(:after_discard)

    assert_equal(%w[parked ship refund refund], saga { after_discard { refund } })
  end

  def test_a_retry_for_the_error_opens_the_step_again
    assert_equal(%w[completed ship ship], saga { retry_on IOError })
    assert_equal([*REFUNDED, "ship"], saga { rescue_from(IOError) { [refund, retry_job] } })
    assert_equal([*REFUNDED, "ship"], saga { rescue_from(IOError) { [retry_job, refund] } })
    assert_equal 2, @job.steps.first[:tries]
  end

  def test_only_the_handlers_own_retry_opens_the_step
    outcome = saga do
      retry_on IOError
      around_perform do |_, perform|
        perform.call
      rescue IOError
        refund
        raise
      end
    end
    assert_equal %w[parked ship refund refund], outcome
    [proc { rescue_from(IOError) { [refund, retry_job(error: _1)] } },
     proc { rescue_from(IOError) { refund || raise(Muster::Snooze) } },
     proc { retry_on(IOError, attempts: 1) { |job, _| [job.refund, job.retry_job] } }].each do |own|
      assert_equal [*REFUNDED, "ship"], saga(&own)
    end
  end

  def test_a_snooze_of_the_compensation_opens_nothing
    outcome = saga do
      rescue_from(IOError) { steps.run("refund") { raise Muster::Snooze if first_time?("refund") } }
    end
    assert_equal REFUNDED, outcome
  end

  def test_a_replay_raises_the_same_class_and_message
    [Declined.new(status: 402), Errno::EPIPE.new, KeyError.new("a: b"), Timeout::Error.new,
     ActiveRecord::RecordInvalid.new(Order.new), NoMethodError.new("x")].each do |error|
      outcome = saga do
        define_method(:fail_shipping) { raise error }
        rescue_from(error.class) { (notes << [_1.class, _1.message[/.*/]]) && refund }
      end
      seen = [error.class, error.message[/.*/]] # Ruby adds the line of source to a NameError
      assert_equal ["completed", "ship", seen, "refund"], outcome.uniq
    end
  end

  def test_a_replay_has_the_cause
    outcome = saga do
      define_method(:fail_shipping) { raise KeyError, "wrapped", cause: IOError.new }
      rescue_from(IOError) { refund }
    end
    assert_equal REFUNDED, outcome
  end

  def test_an_error_that_cannot_be_restored_parks
    [Declined, Class.new(Declined)].each do |type|
      outcome = saga do
        define_method(:fail_shipping) { raise type.new(status: 402) }
        rescue_from(Declined) { _1.status == 402 ? refund : retry_job }
      end
      assert_equal %w[parked ship refund], outcome
      assert_match "step ship: an earlier run abandoned", @job.error[:message]
    end
  end

  def test_a_sibling_does_not_run_after_the_compensation
    outcome = saga do
      rescue_from(IOError) { refund }
      define_method(:perform) do
        sibling = Thread.new(steps) do |shared|
          shared.run("pack") { notes << "pack" } if notes.include?("refund")
        rescue Muster::Halt
          nil
        end
        Thread.pass until sibling.stop?
        super()
      end
    end
    assert_equal REFUNDED, outcome
  end
end

# What `retry_on` and `discard_on` decide does not keep a failure from `perform`.
class StepErrorTest < SagaTest
  def saga_with_attempts(&handlers)
    saga do
      class_exec(&handlers)
      define_method(:perform) do
        steps.run("ship", attempts: 3) { (notes << "ship") && fail_shipping }
      rescue Muster::StepError => e
        notes << e.code
      end
    end
  end

  def test_the_error_that_would_end_the_job_is_the_last_try
    { proc { discard_on IOError } => 1, proc { retry_on StandardError, attempts: 2 } => 2,
      proc { retry_on(IOError, attempts: 2) { nil } } => 2,
      proc { retry_on(IOError, attempts: 1) { |job, _| job.retry_job } } => 3 }
      .each do |body, tries|
      assert_equal ["completed", *["ship"] * tries, "IOError"], saga_with_attempts(&body)
      assert_equal [tries, tries - 1], [@job.steps.first[:tries], @job.failures]
    end
  end

  def test_a_handler_may_match_the_cause_of_the_last_try
    outcome = saga_with_attempts do
      define_method(:fail_shipping) { raise KeyError, "wrapped", cause: IOError.new }
      discard_on IOError
    end
    assert_equal %w[completed ship KeyError], outcome
  end

  def test_a_step_that_is_given_up_or_has_no_attempts_ends_the_job
    assert_equal(%w[cancelled ship], saga { discard_on IOError })
    outcome = saga_with_attempts { discard_on(IOError) { |job, _| job.steps.run("undo") { 1 } } }
    assert_equal %w[cancelled ship], outcome
  end

  def test_a_child_stays_the_same_job_when_its_retry_moves
    [{ priority: 8 }, { queue: "slow" }].each do |move|
      child = define_job do
        retry_on IOError, attempts: 2, **move
        alias_method :perform, :fail_shipping
      end
      outcome = saga do
        define_method(:perform) { notes << steps.call("ship", child, if_failed: :return)&.code }
      end
      assert_equal [%w[completed child_failed], 1], [outcome, @jobs.of(child).size]
    end
  end
end

# Steps and signals with Active Record.
class RecordTest < SagaTest
  def test_a_placeholder_is_neither_present_nor_blank
    { present?: "parked", blank?: "parked", presence: "parked",
      inspect: "completed", itself: "completed" }.each do |read, state|
      outcome = saga { define_method(:perform) { steps.run("a") { Order.none }.send(read) } }
      assert_equal [state], outcome
    end
  end

  def test_a_record_becomes_its_id
    value = { orders: [Order.create!], at: Time.utc(2026).in_time_zone("Berlin"), sum: 1.5.to_d }
    stored = { "orders" => [Order.last.id], "at" => value[:at].as_json, "sum" => "1.5" }
    outcome = saga do
      define_method(:perform) { (notes << steps.run("a") { value }) && steps.sleep("b", 1) }
    end
    assert_equal ["completed", stored, stored], outcome
  end

  def id = @id ||= Muster.submit("idle").id
  def signals = Muster.find(id).steps.pluck(:name)
  def signal(name, to = id) = Muster.send_signal(to, name, by: "ada", after_commit: true)

  def test_a_signal_can_wait_for_the_commit
    signal("now")
    Order.transaction do
      Order.transaction(requires_new: true) { signal("first") }
      Order.transaction(requires_new: true) { signal("never") || raise(ActiveRecord::Rollback) }
      signal("second")
      assert_raises(Muster::Error) { signal("wrong", nil) }
      assert_equal %w[now], signals
    end
    assert_equal %w[now first second], signals
    assert_equal({ "by" => "ada" }, Muster.find(id).steps.last[:result])
  end

  def test_a_refused_signal_holds_up_nothing
    ids = ["9" * 13, "8" * 13, id]
    assert_raises(Muster::Error) do
      Order.transaction { ids.each { signal("a", _1) } && Muster.submit("later") }
    end
    assert_equal [%w[a], 1], [signals, @jobs.of("later").size]
  end

  def test_a_signal_that_does_not_choose_warns_once
    assert_silent { Muster.send_signal(id, "a") }
    Order.transaction do
      assert_silent { Muster.send_signal(id, "b", after_commit: false) }
      assert_output(nil, /after_commit/) { Muster.send_signal(id, "c") }
      assert_silent { Muster.send_signal(id, "d") }
      assert_equal %w[a b c d], signals
    end
  end
end
