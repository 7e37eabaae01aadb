# frozen_string_literal: true

require_relative "muster/version"
require_relative "muster/errors"
require_relative "muster/values"
require_relative "muster/options"
require_relative "muster/submission"
require_relative "muster/submitting"
require_relative "muster/config"
require_relative "muster/client"
require_relative "muster/sql"
require_relative "muster/run"
require_relative "muster/step_name"
require_relative "muster/on_failure"
require_relative "muster/job"
require_relative "muster/aliases"
require_relative "muster/management"
require_relative "muster/dev_sources"

# Submits and runs jobs. All methods may be called from any thread, and after a fork.
module Muster
  autoload :Database, "#{__dir__}/muster/database"
  autoload :Expiry, "#{__dir__}/muster/expiry"
  autoload :Fake, "#{__dir__}/muster/fake"
  autoload :JobLogger, "#{__dir__}/muster/job_logger"
  autoload :OpenTelemetry, "#{__dir__}/muster/open_telemetry"
  autoload :OptionRules, "#{__dir__}/muster/option_rules"
  autoload :Page, "#{__dir__}/muster/page"
  autoload :ScheduleEntry, "#{__dir__}/muster/schedule_entry"
  autoload :Sentry, "#{__dir__}/muster/sentry"
  autoload :Spool, "#{__dir__}/muster/spool"
  autoload :Steps, "#{__dir__}/muster/steps"
  autoload :Worker, "#{__dir__}/muster/worker"

  extend Management
  extend Submitting

  # @api private
  Handler = Struct.new(:queues, :block)

  @config = Config.new
  @handlers = {}
  @before_work = []

  class << self
    attr_reader :config, :handlers
    # The Railtie sets this to AfterCommit once Active Record is loaded.
    attr_accessor :after_commit
    # The Railtie holds back the spool's delivery with this, while the settings may still change.
    attr_writer :booting
    # Muster::Sidekiq if it is loaded. Sidekiq has its own executor and error reports.
    attr_accessor :sidekiq

    def configure = yield(config).tap { start_spool }

    def start_spool = (client.spool if !@booting && config.spool_dir)
    def spool_status = client.spool&.folder&.status || SpoolStatus.new(0, 0, 0.0, 0)

    def find(id) = backend.find(id)
    def cancel(id) = backend.cancel(id)
    def batch(name) = backend.batch(name)

    # An Enumerator of the results that the batch has kept, which reads them page by page.
    def batch_results(name) = backend.to_enum(:each_result, name)

    # Returns the job when it has ended or is parked. After `timeout`, it raises; the job goes on.
    def wait(id, timeout: nil)
      job = backend.wait(id, timeout ? Options.to_seconds(timeout, "timeout") : Float::INFINITY)
      return job if job.ended?

      raise Error.new("timed out waiting for job #{id}, which is still #{job.state}",
                      code: "timeout")
    end

    def result(id, timeout: nil) = wait(id, timeout:).result!

    # Lets this process run a kind of job. The block gets the args and the Run.
    def register(kind, queue: "default", &block)
      handlers[kind.to_s] = Handler.new(Array(queue).map(&:to_s), block)
    end

    # Adds a block that runs when a worker starts, before it announces its kinds of jobs.
    def before_work(&block) = @before_work << block

    # Runs jobs as a child of muster-worker, and returns when the worker closes the channel.
    def work(worker = Worker.new)
      @worker = true
      DevSources.track
      @before_work.each(&:call)
      Aliases.register unless sidekiq&.server?
      config.hooks.unshift(Sentry) if defined?(::Sentry.with_scope)
      start_spool
      worker.work
    end

    def worker? = @worker == true
    def current_run = Thread.current.thread_variable_get(:muster_run)

    # In a worker, this also holds for the threads that a job starts, which have no `current_run`.
    def in_handler? = worker? || !current_run.nil?

    # Writes to the log of the current job, and outside of jobs to standard error.
    def logger = @logger ||= JobLogger.new

    # Keeps submits in memory: during the block, or without one until Fake#restore.
    def fake(inline: false)
      previous = @fake
      @fake = fake = Fake.new(inline:) { @fake = previous }
      block_given? ? yield(fake) : fake
    ensure
      fake&.restore if block_given?
    end

    def fake? = !@fake.nil?

    # Returns the fake if one is active, and otherwise the Client of this process.
    def backend = @fake || client

    def client
      return @client if @client&.pid == Process.pid

      @client&.close_after_fork
      @client = Client.new(config)
    end
  end
end

require "muster/railtie" if defined?(Rails::Railtie)
Muster.start_spool
