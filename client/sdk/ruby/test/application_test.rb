# frozen_string_literal: true

require "minitest/autorun"
require "muster"
require "tmpdir"

# Failure handlers, schedules and the inline fake, as far as they are Ruby's own.
class ApplicationTest < Minitest::Test
  # Always fails.
  class Base
    include Muster::Job
    muster_options queue: "video", max_attempts: 1

    def perform(*) = raise(IOError, "no luck")
  end

  # Exists before its superclass has a handler.
  class Early < Base; end

  Base.on_failure { |failure, *args| [self.class.muster_kind, failure.code, *args] }

  # Has its own handler, which takes fewer arguments.
  class Own < Base
    on_failure { "own" }
    muster_options kind: "renamed"
  end

  # Wants no handler.
  class Without < Base
    muster_options on_failure: false, group_key: "g", ordered: true
  end

  def setup = @jobs = Muster.fake
  def teardown = @jobs.restore
  def error_message(&action) = assert_raises(Muster::Error, &action).message

  def test_failure_handlers_are_inherited
    [Early, Own, Without].each { _1.perform_async(1, 2) }
    Base.set(on_failure: "renamed:failed").perform_async
    handlers = @jobs.run.select { _1.state == "completed" }
    assert_equal [["#{Early}:failed", [Early.name, "IOError", 1, 2]],
                  %w[renamed:failed own], %w[renamed:failed own]],
                 handlers.map { [_1.kind, _1.result] }
    assert_equal ["video"], Muster.handlers["#{Early}:failed"].queues
  end

  def test_a_handler_that_is_submitted_by_hand_is_parked
    [nil, "tenant", "[1]", "7", '"text"'].each do |meta|
      job = Muster.wait(Muster.submit("renamed:failed", meta:).id)
      assert_equal ["parked", 1], [job.state, job.failures], meta
      assert_match "no failure details", job.error[:message]
    end
  end

  def test_inline_raises_the_error_itself_after_the_handler_has_run
    Own.perform_async("before")
    @jobs.inline = true
    assert_raises(IOError) { Own.perform_in(3600) }
    assert_equal %w[ready parked completed], @jobs.all.map(&:state)
    Muster.register("outer") { Muster.find(Muster.submit("inner").id).state }
    Muster.register("inner") { raise Muster::Discard }
    assert_equal "cancelled", Muster.find(Muster.submit("outer").id).result
  end

  def test_a_schedule_takes_rubys_values
    Muster.put_schedule(:one, "job" => Own, "every" => 90, "args" => [{ "a" => 1 }],
                              "overlap" => :allow, "start" => Time.utc(2030, 1, 31, 9, 0, 0.5))
    Muster.put_schedule("two", kind: "mail.send", cron: "@daily")
    assert_equal({ "one" => { kind: "renamed", args: [{ "a" => 1 }], queue: "video",
                              max_attempts: 1, on_failure: "renamed:failed", every: "90000ms",
                              overlap: "allow", start: "2030-01-31T09:00:00Z" },
                   "two" => { kind: "mail.send", args: {}, cron: "@daily" } }, @jobs.schedules)
  end

  def test_a_schedule_takes_the_options_of_the_brokers_table
    table = File.read(File.expand_path("../../../../proto/model/job_options.def", __dir__))
    names = table.scan(/^JOB_OPTION\((\w+), .*, (?:BOTH|KEPT), /).flatten.map(&:to_sym)
    assert_equal [*names, :group_key].sort, Muster::ScheduleEntry::JOB_OPTIONS.sort
  end

  def test_a_wrong_schedule_is_named_and_nothing_changes
    { { job: Base, corn: "@daily" } => "unsupported keys: corn",
      { job: Base, unique_key: "u" } => "unsupported keys: unique_key",
      { job: "Base" } => "a job class", {} => "either :job", nil => "a hash",
      { job: Base, args: [{ days: 1 }] } => "key :days", { job: Base, every: "daily" } => "1h30m" }
      .each do |wrong, hint|
      message = error_message { Muster.sync_schedules("shop", { good: { job: Base }, wrong: }) }
      assert_match(/\Aschedule wrong: .*#{hint}/, message)
    end
    assert_match "the schedule name must be a string",
                 (error_message { Muster.delete_schedule("../jobs") })
    assert_empty @jobs.schedules
  end

  def test_a_missing_key_finds_no_job_of_somebody_else
    Base.set(unique_key: 7).perform_async
    assert_equal 1, Muster.list_jobs(job: Base, unique_key: 7).size
    assert_match(/unique_key option must be .*, got nil/,
                 error_message { Muster.list_jobs(job: Base, unique_key: nil) })
    assert_match(/batch option must be .*, got nil/, error_message { Muster.list_jobs(batch: nil) })
  end

  def test_lists_go_backwards
    first, second = Base.set(batch: :both).perform_bulk([[1], [2]])
    assert_equal [second, first], Muster.list_jobs(batch: :both, before: nil).map(&:id)
    assert_equal [first], Muster.list_jobs(before: second).map(&:id)
    assert_match "only available through Muster.api",
                 (error_message { Muster.list_jobs(after: first) })
  end

  def test_none_is_no_handler
    Base.set(on_failure: "none").perform_async
    assert_equal ["parked"], @jobs.run.map(&:state)
  end

  def test_a_schedule_has_one_owner
    assert_nil Muster.put_schedule("one", job: Base, every: 60)
    error = assert_raises(Muster::Error) { Muster.sync_schedules("shop", { one: { job: Base } }) }
    assert_equal "owned", error.code
  end

  def test_api_stays_on_its_route
    ["queues/../jobs/cancel", "queues/%2E%2e/x", "..", "queues/a b", "jobs\r\nX: 1"].each do |path|
      assert_match "invalid API path", (error_message { Muster.api("POST", path) })
    end
  end

  def test_wrong_queue_slots
    [{ video: 0 }, { video: "1" }, { "a b" => 1 }, 1].each do |slots|
      error_message { Muster.config.queue_slots = slots }
    end
    assert_empty Muster.config.queue_slots
  end
end

# From Ruby 4.0 on, logger is among Ruby's own gems, but Bundler keeps it out of the load path.
class HiddenLoggerTest < Minitest::Test
  SCRIPT = <<~RUBY
    require "muster"
    File.symlink(File.dirname(Gem.find_files("logger.rb").first), "gems/logger-1.7.0/lib")
    require "monitor"
    def Gem.default_path = [Dir.pwd]
    def require(name) = gem_original_require(name)
    $LOAD_PATH.reject! { File.exist?(File.join(_1, "logger.rb")) }
    Muster.logger.info("hello")
  RUBY

  def test_the_logger_works
    Dir.mktmpdir do |folder|
      FileUtils.mkdir_p("#{folder}/gems/logger-1.7.0")
      command = [RbConfig.ruby, "-I", File.expand_path("../lib", __dir__), "-e", SCRIPT]
      assert_match "INFO -- : hello", IO.popen(command, chdir: folder, err: %i[child out], &:read)
    end
  end
end
