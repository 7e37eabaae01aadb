# frozen_string_literal: true

# The rule: a submit is sent if, and only if, every transaction around it commits. This runs random
# programs on two databases. What has committed is read from the databases, not from Rails.
require_relative "config/environment"
require "minitest/autorun"

# A record whose callbacks run the blocks that it is given.
class Model < ActiveRecord::Base
  self.abstract_class = true
  CALLBACKS = %i[after_save before_commit after_touch after_commit after_rollback].freeze

  def callback_blocks = @callback_blocks ||= {}

  CALLBACKS.each { |name| public_send(name) { callback_blocks.delete(name)&.call } }
end

MODELS = %w[First Second].map do |name|
  Object.const_set(name, Class.new(Model)).tap do |model|
    model.establish_connection(adapter: "sqlite3", database: ":memory:")
    model.connection.execute(<<~SQL)
      CREATE TABLE #{model.table_name} (id INTEGER PRIMARY KEY, mark INTEGER, updated_at DATETIME,
        parent INTEGER REFERENCES #{model.table_name} DEFERRABLE INITIALLY DEFERRED)
    SQL
  end
end

# A job that Rails 7.2 and later would itself postpone until the commit.
class AlwaysJob < ActiveJob::Base
  try(:enqueue_after_transaction_commit=, :always)
end

# One random program. Each submit writes a row in each open transaction, so the rows show whether
# those transactions committed.
class Program
  Failure = Class.new(StandardError)
  Submit = Struct.new(:number, :models, :bulks, :in_callback)
  ACTIONS = %i[submit submit submit transaction transaction transaction save_with_callbacks
               save_with_callbacks run_actions_in_bulk fail_transaction].freeze

  attr_reader :submits, :faults

  def initialize(random, fake)
    @random = random
    @fake = fake
    @submits = []
    @faults = []
    @bulks = []
    @steps = 40
    @callbacks = 0
  end

  def run = 3.times { ignore_failures { transaction } }
  def sent_numbers = @fake.all.map { (_1.args.is_a?(Hash) ? _1.args["arguments"] : _1.args).first }

  def should_be_sent?(submit)
    submit.bulks.all? { _1[:ended] } && submit.models.all? { _1.exists?(mark: submit.number) }
  end

  private

  def pick(choices) = choices.sample(random: @random)

  def run_random_actions
    @random.rand(1..4).times do
      next if (@steps -= 1).negative?

      action = pick(ACTIONS)
      pick([true, false]) ? ignore_failures { send(action) } : send(action)
    end
  end

  def ignore_failures
    yield
  rescue Failure, ActiveRecord::Rollback, ActiveRecord::InvalidForeignKey
    nil
  end

  def transaction
    pick(MODELS).transaction(requires_new: pick([true, false])) { run_random_actions }
  end

  # Fails a transaction: by an exception, or by a row whose missing parent makes the COMMIT fail.
  def fail_transaction
    error = pick([Failure, ActiveRecord::Rollback, nil])
    error ? raise(error) : pick(MODELS).create!(parent: -1)
  end

  def save_with_callbacks
    record = pick(MODELS).new
    Model::CALLBACKS.sample(2, random: @random).each do |name|
      record.callback_blocks[name] = method(:run_actions_in_callback)
    end
    record.transaction { record.save && record.persisted? && record.touch_later }
  end

  def run_actions_in_callback
    @callbacks += 1
    run_random_actions
  ensure
    @callbacks -= 1
  end

  def run_actions_in_bulk
    @bulks.push(bulk = {})
    Muster.bulk do
      run_random_actions
      bulk[:ended] = true
    ensure
      @bulks.pop
    end
  end

  def submit
    number = submits.size
    after_commit = pick([nil, nil, nil, nil, false])
    models = after_commit == false ? [] : MODELS.select { _1.connection.transaction_open? }
    models.each { _1.insert({ mark: number }) }
    submits << Submit.new(number, models, @bulks.dup, @callbacks.positive?)
    enqueue(number, **{ after_commit: }.compact)
    waits = models.any? || @bulks.any?
    mistimed = sent_numbers.include?(number) == waits
    faults << "#{number} #{waits ? "did not wait" : "waited"}" if mistimed
  end

  def enqueue(number, **options)
    job = pick([Shop::PlainJob, Shop::EchoJob, AlwaysJob]).set(**options)
    job.respond_to?(:perform_later) ? job.perform_later(number) : job.perform_async(number)
  end
end

# Checks the rule with many random programs. MUSTER_SEED repeats a run.
class RuleTest < Minitest::Test
  SEED = Integer(ENV.fetch("MUSTER_SEED") { rand(1_000_000) })
  PROGRAMS = 100

  def test_a_submit_is_sent_if_and_only_if_every_transaction_around_it_commits
    ActiveJob::Base.queue_adapter = :muster
    ActiveJob::Base.logger = ActiveRecord::Base.logger = Logger.new(nil)
    fates = (SEED...(SEED + PROGRAMS)).flat_map do |seed|
      MODELS.each(&:delete_all)
      Muster.fake do |fake|
        check_program(Program.new(Random.new(seed), fake).tap(&:run), "MUSTER_SEED=#{seed}")
      end
    end
    assert_empty [[1, true], [1, false], [2, true], [2, false]] - fates
  end

  # Returns for each submit in how many databases it has waited, and whether it was sent.
  def check_program(program, seed)
    due = program.submits.select { program.should_be_sent?(_1) }
    assert_equal [[], due.map(&:number)], [program.faults, program.sent_numbers.sort], seed
    in_order = due.select { _1.models.any? && _1.bulks.empty? && !_1.in_callback }.map(&:number)
    assert_equal in_order, program.sent_numbers & in_order, seed
    program.submits.map { [_1.models.size, due.include?(_1)] }
  end
end
