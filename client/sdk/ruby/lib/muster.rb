# frozen_string_literal: true

require_relative "muster/version"
require_relative "muster/errors"
require_relative "muster/values"
require_relative "muster/options"
require_relative "muster/submission"
require_relative "muster/config"
require_relative "muster/client"
require_relative "muster/sql"
require_relative "muster/run"
require_relative "muster/steps"
require_relative "muster/on_failure"
require_relative "muster/job"
require_relative "muster/aliases"
require_relative "muster/management"
require_relative "muster/dev_sources"

# Submits and runs jobs. All methods may be called from any thread, and after a fork.
module Muster
  autoload :Fake, "#{__dir__}/muster/fake"
  autoload :OpenTelemetry, "#{__dir__}/muster/open_telemetry"
  autoload :OptionRules, "#{__dir__}/muster/option_rules"
  autoload :Page, "#{__dir__}/muster/page"
  autoload :ScheduleEntry, "#{__dir__}/muster/schedule_entry"
  autoload :Sentry, "#{__dir__}/muster/sentry"
  autoload :Worker, "#{__dir__}/muster/worker"

  extend Management

  Handler = Struct.new(:queues, :block)

  @config = Config.new
  @handlers = {}
  @before_work = []

  class << self
    attr_reader :config, :handlers
    # The Railtie sets this to AfterCommit once Active Record is loaded.
    attr_accessor :after_commit

    def configure = yield(config)

    # Returns when the job is stored, or raises SubmitError. Within `bulk` or a transaction of Rails
    # it returns nil; the block gets the stored job in either case.
    def submit(kind, args = {}, **options, &on_stored)
      submission = Submission.new(kind, args, options).tap { _1.on_stored = on_stored }
      submit_all([submission]).first.tap { raise _1 if _1.is_a?(SubmitError) }
    end

    # Submits a job for each element, or raises SubmitManyError.
    def submit_many(kind, list, **options)
      submissions = list.each_with_index.map { |args, i| Submission.new(kind, args, options, i) }
      SubmitManyError.raise_if_any(submit_all(submissions)).compact
    end

    # Returns a Submitted or a SubmitError for each submission, or nil for one that waits.
    def submit_all(submissions)
      config.within_hooks(:submit, submissions) do
        submissions.each(&:finalize_options)
        # A job that waits for a commit is checked now, while the application can still roll back.
        refusals = @after_commit&.defer(submissions) { backend.find_refusal(_1) unless @fake } || {}
        all_due = refusals.empty? && !current_bulk && submissions.none?(&:waiting?)
        all_due ? store_submissions(submissions) : store_or_collect(submissions, refusals)
      end
    end

    # Ends the wait for `scope`, which is a transaction or a `bulk`, and stores the submissions that
    # wait for nothing else.
    def release(submissions, scope)
      SubmitManyError.raise_if_any(store_submissions(submissions.select { _1.release(scope) }))
    end

    # Sends the block's submits together when it ends, even by `return`, and none if it raises.
    def bulk
      outer = Thread.current[:muster_bulk]
      begin
        Thread.current[:muster_bulk] = { Process.pid => [] }
        yield
      rescue Exception # rubocop:disable Lint/RescueException
        current_bulk&.clear
        raise
      ensure
        collected = current_bulk.to_a
        Thread.current[:muster_bulk] = outer
        stored = current_bulk&.concat(collected) ? [] : release(collected, :bulk)
      end
      stored
    end

    def find(id) = backend.find(id)
    def cancel(id) = backend.cancel(id)
    def batch(name) = backend.batch(name)

    # An Enumerator of the results that the batch has kept, which reads them page by page.
    def batch_results(name) = backend.to_enum(:each_result, name)

    # Returns the job when it has ended or is parked. After `timeout`, it raises; the job goes on.
    def wait(id, timeout: nil)
      job = backend.wait(id, timeout ? Options.to_seconds(timeout, "timeout") : Float::INFINITY)
      job.ended? ? job : raise(Error.new("job #{id} is still #{job.state}", code: "timeout"))
    end

    def result(id, timeout: nil) = wait(id, timeout:).result!

    # Lets this process run a kind of job. The block gets the args and the Run.
    def register(kind, queue: "default", &block)
      handlers[kind.to_s] = Handler.new(Array(queue).map(&:to_s), block)
    end

    # Adds a block that runs when a worker starts, before it announces its kinds of jobs.
    def before_work(&block) = @before_work << block

    # Runs jobs as a child of muster-worker, and returns when the worker closes the channel.
    def work
      @working = true
      DevSources.track
      @before_work.each(&:call)
      Aliases.register
      config.hooks.unshift(Sentry) if defined?(::Sentry.with_scope)
      Worker.new.work
    end

    def current_run = Thread.current.thread_variable_get(:muster_run)

    # In a worker, this also holds for the threads that a job starts, which have no `current_run`.
    def in_handler? = @working || !current_run.nil?

    # Writes to the log of the current job, and outside of jobs to standard error.
    def logger
      require_relative "muster/require_logger" unless @logger
      @logger ||= Logger.new(Run::LogDevice)
    end

    # Keeps submits in memory: during the block, or without one until Fake#restore.
    def fake(inline: false)
      previous = @fake
      @fake = fake = Fake.new(inline:) { @fake = previous }
      block_given? ? yield(fake) : fake
    ensure
      fake&.restore if block_given?
    end

    # Returns the fake if one is active, and otherwise the Client of this process.
    def backend
      return @fake if @fake

      @client = Client.new(config) unless @client&.pid == Process.pid
      @client
    end

    # The submissions of the innermost open `bulk`, or nil. A forked child ignores its parent's.
    def current_bulk = Thread.current[:muster_bulk]&.[](Process.pid)

    private

    def store_or_collect(submissions, refusals)
      accepted = submissions.reject { refusals.key?(_1) }
      # With `sql`, a job must stay in its transaction, which may end before the bulk does.
      current_bulk&.concat(accepted.reject(&:sql).each { _1.await(:bulk) })
      due = accepted.reject(&:waiting?)
      outcomes = refusals.merge(due.zip(store_submissions(due)).to_h)
      outcomes.empty? ? [] : submissions.map { outcomes[_1] }
    end

    def store_submissions(submissions)
      outcomes = Submission.chunks(submissions, &:sql).flat_map do |part|
        part.first.sql && !@fake ? SQL.submit(part) : backend.submit(part)
      end
      submissions.zip(outcomes) { |job, sent| job.on_stored&.call(sent) if sent.is_a?(Submitted) }
      outcomes
    end
  end
end

require "muster/railtie" if defined?(Rails::Railtie)
