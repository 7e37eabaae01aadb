# frozen_string_literal: true

require "securerandom"
require "time"
require_relative "http"
require_relative "outage"
require_relative "outbox"
require_relative "client/checks"
require_relative "client/delivery"
require_relative "client/routes"
require_relative "client/steps"

module Muster
  # The calls to `muster web`. Each process has its own, with its own connections and keys.
  # @api private
  class Client
    include Checks
    include Delivery
    include Routes
    include Steps

    POLL = 30 # seconds
    PATIENCE = 10 # seconds that a job may wait for a ready one before a warning
    TIME_FIELDS = %i[created_at run_at started_at finished_at].freeze
    JOB_ID = /\A[0-9a-z]{13}\z/i
    ID_FORMAT = ": expected 13 alphanumeric characters"
    WHY_NO_ID = "; no ID is returned inside a transaction or Muster.bulk, " \
                "or when the job is spooled or submitted through SQL " \
                "(for the last two cases, pass `spool: false` or `sql: false`)"

    attr_reader :pid

    def initialize(config)
      @config = config
      @pid = Process.pid
      @http = HTTP.new(config)
      @outage = Outage.new(config, @http)
      @temporary_outbox = Outbox.new(@http, @outage, method(:generate_key))
      @lasting_outbox = Outbox.new(@http, @outage, method(:generate_key))
      @key_prefix = SecureRandom.urlsafe_base64(16)
      @key_count = 0
      @lock = Mutex.new
    end

    # The Spool, which this starts if need be, or nil without a folder.
    def spool
      path = @config.spool_dir
      return unless path
      return @spool if spool_at?(path)

      @lock.synchronize do
        @spool = Spool.new(self, @config) unless spool_at?(path)
      end
      @spool
    end

    # A forked child must not keep its parent's lock on the spool.
    def close_after_fork
      return unless @spool

      @spool.folder.lock.close
    end

    def find(id, **options)
      json = fetch_json("GET", job_path(id), "attempts", **options)
      parse_job(json)
    end

    def cancel(id)
      json = fetch_json("POST", "#{job_path(id)}/cancel", "attempts")
      parse_job(json)
    end

    def batch(name)
      json = fetch_json("GET", batch_path(name), "members")
      build_struct(BatchInfo, json)
    end

    def wait(id, seconds)
      deadline = HTTP::Deadline.new(seconds)
      run_to_warn = Muster.current_run
      loop do
        patience = HTTP::Deadline.new(PATIENCE)
        max_wait = run_to_warn ? PATIENCE : POLL
        job = long_poll(id, deadline, max_wait)
        return job if job.ended? || deadline.over?

        if run_to_warn && job.state == "ready" && patience.over?
          warn_of_starved_job(run_to_warn, job)
          run_to_warn = nil
        end
      end
    end

    def each_result(name)
      query = ""
      while query
        page = fetch_json("GET", "#{batch_path(name)}/results#{query}", "results")
        page["results"].each { |json| yield build_struct(BatchResult, json) }

        cursor = page["next"]
        query = cursor ? "?after=#{cursor}" : nil
      end
    end

    # Checks the ID, since it may come from an end user and must not lead to another route.
    def job_path(id)
      return "/v1/jobs/#{id}" if id.to_s.b.match?(JOB_ID)

      hint = id ? ID_FORMAT : WHY_NO_ID
      raise Error, "invalid job ID #{id.inspect}#{hint}"
    end

    private

    def spool_at?(path) = @spool&.folder&.path == path

    def long_poll(id, deadline, max_wait)
      wait = [deadline.seconds_left, max_wait].min
      limit = [wait + @config.timeout, deadline.seconds_left + 1].min
      find(id, wait:, limit:)
    end

    def warn_of_starved_job(run, job)
      text = "job #{run.id} (#{run.kind}) is waiting for job #{job.id} (#{job.kind}), which has " \
             "not started. Waiting jobs can deadlock if they occupy every slot; move the awaited " \
             "job to a queue with dedicated slots (queue_slots or --queue-slots QUEUE=N)"
      run.log(text)
      warn "muster: #{text}"
    end

    def fetch_json(method, path, expected, **options)
      request_with_retries(method, path, **options) { |text| parse_json_with_key(text, expected) }
    end

    # Parses an answer. Returns nil if it lacks the `expected` key, and so is not muster's.
    def parse_json_with_key(text, expected)
      json = JSON.parse(text)
      json if json.is_a?(Hash) && !json[expected].nil?
    end

    # Repeats the request while muster is away; with `once`, only if it cannot have arrived.
    def request_with_retries(method, path, wait: 0, limit: @config.timeout, once: false, **options,
                             &reader)
      deadline = HTTP::Deadline.new(limit)
      poll = HTTP::Deadline.new(wait)
      options[:body] ||= "" if %w[POST PUT].include?(method)

      begin
        # A retry waits only for the rest, or the call would time out although muster is back.
        wait = poll.seconds_left
        query = wait.positive? ? "?wait=#{(wait * 1000).ceil}ms" : ""
        @http.request(method, "#{path}#{query}", deadline, wait:, **options, &reader)
      rescue HTTP::Failure => e
        retry if may_retry?(e, once) && deadline.pause_and_retry?(@http.urls.size)
        raise e.to_error, cause: e.cause
      end
    end

    def may_retry?(failure, once)
      safe_to_repeat = !once || failure.unsent?
      failure.temporary && safe_to_repeat
    end

    def batch_path(name)
      escaped = Options.to_name(name, "the batch name").gsub("/", "%2F")
      "/v1/batches/#{escaped}"
    end

    def build_struct(struct, json)
      fields = struct.members.to_h { |member| [member, json[member.name]] }
      struct.new(**fields)
    end

    def parse_job(json)
      job = build_struct(JobInfo, json)
      job.error &&= job.error.transform_keys(&:to_sym)
      job.progress &&= job.progress.transform_keys(&:to_sym)
      TIME_FIELDS.each { |field| job[field] &&= Time.iso8601(job[field]) }
      job.attempts.each { |attempt| attempt.transform_keys!(&:to_sym) }
      job.steps = job.steps.to_a.map { |step| parse_step(step) }
      job
    end
  end
end
