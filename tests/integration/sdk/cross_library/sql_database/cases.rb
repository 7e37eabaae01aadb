# frozen_string_literal: true

require_relative "app"
require "minitest/autorun"

class Other < ActiveRecord::Base
  establish_connection(:other)
end

# Rails calls this pool "primary", too.
class Legacy < ActiveRecord::Base
  establish_connection("postgresql:///template1")
end

# A record that submits after its commit.
class Order < ApplicationRecord
  connection.create_table(:orders, force: true)
  after_commit { Muster.submit("callback") }
end

# Its mail is only enqueued.
class Mailer < ActionMailer::Base
  def hello = nil
end

# muster is down, so the jobs stay in the inbox.
class Down < Minitest::Test
  OBSERVER = PG.connect(dbname: "postgres")
  KINDS = ["plain", "many", "many", "ParentJob", "ActionMailer::MailDeliveryJob", "ChildJob",
           *(%w[ChildJob ChildJob] if ActiveJob.respond_to?(:perform_all_later))].freeze

  def setup = Muster.config.sql_database = :primary
  def teardown = OBSERVER.exec("DELETE FROM muster.inbox")
  def committed = OBSERVER.exec("SELECT kind FROM muster.inbox ORDER BY id").column_values(0)
  def inserted = Order.connection.select_values("SELECT kind FROM muster.inbox ORDER BY id")

  def rolled_back(model = Order)
    model.transaction(requires_new: true) do
      yield
      raise ActiveRecord::Rollback
    end
  end

  def submit_in_every_way
    assert_match(/sql: false/, assert_raises(Muster::Error) { Muster.submit("plain").result }.to_s)
    Muster.bulk { Muster.submit_many("many", [1, 2], batch: "b") }
    assert_nil ParentJob.perform_in(60)
    Mailer.hello.deliver_later
    assert_nil ChildJob.set(wait: 5, spool: "always").perform_later.provider_job_id
    ActiveJob.try(:perform_all_later, ChildJob.new, ChildJob.new)
  end

  def test_jobs_are_part_of_the_transaction
    rolled_back { submit_in_every_way }
    Order.transaction do
      Order.create!
      submit_in_every_way
      rolled_back { submit_in_every_way }
      assert_equal [KINDS, []], [inserted, committed]
    end
    assert_equal [*KINDS, "callback"], committed
  end

  def test_a_replica_and_the_query_cache_take_no_job
    ActiveRecord::Base.connected_to(role: :reading) { submit_in_every_way }
    rolled_back { ActiveRecord::Base.connected_to(role: :reading) { submit_in_every_way } }
    Order.cache { 2.times { Muster.submit("same", idempotency_key: "k") } }
    assert_equal [*KINDS, "same", "same"], committed
  end

  def test_jobs_wait_for_another_database_unless_they_can_join_a_transaction
    rolled_back(Other) { Muster.submit("dropped") }
    Other.transaction do
      Muster.submit("waits")
      Order.transaction { Muster.submit("joins") }
    end
    assert_equal %w[joins waits], committed
  end

  def test_another_database_of_the_same_name_takes_no_job
    rolled_back(Legacy) { Muster.submit("dropped") }
    Legacy.transaction { Muster.submit("waits") }
    assert_equal ["waits"], committed
  end

  def test_the_log_of_statements_has_no_args
    ActiveRecord::Base.logger = Logger.new(log = StringIO.new)
    Muster.submit("any", "a secret")
    assert_includes log.string, "muster.submit"
    refute_includes log.string, "a secret"
  ensure
    ActiveRecord::Base.logger = Rails.logger
  end

  def test_a_forked_child_has_committed_when_its_submit_returns
    Process.wait(fork { ChildJob.perform_later.then { exit! } })
    assert_equal ["ChildJob"], committed
  end

  def test_a_bulk_that_raises_drops_all_but_the_jobs_of_transactions
    assert_raises(IOError) do
      Muster.bulk do
        Muster.submit("dropped")
        Order.transaction { Muster.submit("kept") }
        raise IOError
      end
    end
    assert_equal 1001, Muster.bulk { 1001.times { Muster.submit("many") } }.size
    assert_equal({ "kept" => 1, "many" => 1001 }, committed.tally)
  end

  def test_a_wrong_job_does_not_abort_the_transaction
    Order.transaction do
      assert_raises(Muster::SubmitError) { Muster.submit("wrong", priority: 10) }
      assert_raises(Muster::SubmitError) { Muster.submit("wrong", "\0") }
      Muster.submit("right", '\u0000')
    end
    assert_equal ["right"], committed
  end

  def test_a_fake_gets_the_committed_jobs
    Muster.fake do |jobs|
      rolled_back { Muster.submit("dropped") }
      Order.transaction { Muster.submit("kept") }
      assert_equal [["kept"], []], [jobs.all.map(&:kind), committed]
    end
  end

  def test_other_settings
    { other: "database.yml", replica: "database.yml", misspelled: "database.yml",
      without_schema: "does not exist; run", without_right: "denied" }.each do |name, advice|
      Muster.config.sql_database = name
      assert_includes assert_raises(Muster::Error) { Muster.submit("any") }.message, advice
    end
    Muster.config.sql_database = "without_models"
    rolled_back { Muster.submit("dropped") }
    Muster.submit("any")
    assert_equal [["any"], "primary"], [committed, Order.connection_db_config.name]
  end
end

# muster and a worker run.
class Up < Minitest::Test
  def test_handlers_and_jobs_that_opt_out
    parent = ParentJob.set(sql: false, batch: "family").submit
    last = Order.transaction { Muster.submit("echo", after: "family", after_commit: false) }
    assert_equal [7, {}], [parent, last].map { _1.result(timeout: 60) }
    assert_equal 4, Muster.batch("family").completed
    assert ChildJob.set(sql: false).perform_later.provider_job_id
  end
end
