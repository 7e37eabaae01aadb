# frozen_string_literal: true

# After an error, PostgreSQL answers COMMIT with a rollback, and Rails takes that for a commit.
require_relative "config/environment"
require "minitest/autorun"

# A record that can submit just before the commit.
class Entry < ActiveRecord::Base
  establish_connection(adapter: "postgresql", host: ENV.fetch("PGHOST"), username: "muster",
                       database: "postgres")
  connection.create_table(:entries, force: true)
  attr_accessor :late

  before_commit { late&.call }
end

# One transaction, in which an error is rescued with and without a savepoint.
class AbortedTest < Minitest::Test
  def submit(name) = Muster.submit("any", name)

  def rescue_sql_error(savepoint: false)
    Entry.transaction(requires_new: savepoint) { Entry.connection.execute("SELECT 1 / 0") }
  rescue ActiveRecord::StatementInvalid
    nil
  end

  # Returns the number of committed rows, and the args of the jobs that were sent.
  def run_transaction(savepoint:)
    Entry.delete_all
    Muster.fake do |jobs|
      Entry.transaction do
        Entry.create!(late: -> { submit("before_commit") })
        submit("before")
        Entry.transaction(requires_new: true) { submit("in a savepoint") }
        rescue_sql_error(savepoint:)
        submit("after")
      end
      [Entry.count, jobs.all.map(&:args)]
    end
  end

  def test_an_aborted_transaction_sends_nothing
    assert_equal [0, []], run_transaction(savepoint: false)
  end

  def test_a_savepoint_keeps_the_transaction_alive
    assert_equal [1, ["before", "in a savepoint", "after", "before_commit"]],
                 run_transaction(savepoint: true)
  end
end
