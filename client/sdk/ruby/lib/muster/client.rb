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
  class Client
    include Checks
    include Delivery
    include Routes
    include Steps

    POLL = 30 # seconds
    PATIENCE = 10 # seconds that a job may wait for a ready one before a warning
    ID_FORMAT = ", which has 13 letters and digits"
    WHY_NO_ID = "; a submit returns none in a transaction or Muster.bulk, or if the job goes to " \
                "the spool or through SQL, which spool: false and sql: false prevent"

    attr_reader :pid

    def initialize(config)
      @config = config
      @pid = Process.pid
      @http = HTTP.new(config)
      @outage = Outage.new(config, @http)
      @outboxes = [true, false].to_h { [_1, Outbox.new(@http, @outage, method(:generate_key))] }
      @prefix = SecureRandom.urlsafe_base64(16)
      @count = 0
      @lock = Mutex.new
    end

    # The Spool, which this starts if need be, or nil without a folder.
    def spool
      path = @config.spool_dir or return
      return @spool if @spool&.folder&.path == path

      @lock.synchronize { @spool = Spool.new(self, @config) unless @spool&.folder&.path == path }
      @spool
    end

    # A forked child must not keep its parent's lock on the spool.
    def close_after_fork = @spool&.then { _1.folder.lock.close }

    def find(id, **options) = parse_job(fetch_json("GET", job_path(id), "attempts", **options))
    def cancel(id) = parse_job(fetch_json("POST", "#{job_path(id)}/cancel", "attempts"))
    def batch(name) = build_struct(BatchInfo, fetch_json("GET", batch_path(name), "members"))

    def wait(id, seconds)
      deadline = HTTP::Deadline.new(seconds)
      run = Muster.current_run
      loop do
        patience = HTTP::Deadline.new(PATIENCE)
        wait = [deadline.seconds_left, run ? PATIENCE : POLL].min
        limit = [wait + @config.timeout, deadline.seconds_left + 1].min
        job = parse_job(fetch_json("GET", job_path(id), "attempts", wait:, limit:))
        return job if job.ended? || deadline.over?
        next unless run && job.state == "ready" && patience.over?

        warn_of_starved_job(run, job)
        run = nil
      end
    end

    def each_result(name)
      query = ""
      while query
        page = fetch_json("GET", "#{batch_path(name)}/results#{query}", "results")
        page["results"].each { yield build_struct(BatchResult, _1) }
        query = page["next"] && "?after=#{page["next"]}"
      end
    end

    # Checks the ID, since it may come from an end user and must not lead to another route.
    def job_path(id)
      return "/v1/jobs/#{id}" if id.to_s.b.match?(/\A[0-9a-z]{13}\z/i)

      raise Error, "#{id.inspect} is not the ID of a job#{id ? ID_FORMAT : WHY_NO_ID}"
    end

    private

    def warn_of_starved_job(run, job)
      text = "job #{run.id} (#{run.kind}) holds a slot while it waits for job #{job.id} " \
             "(#{job.kind}), which has not started. If such jobs fill all slots, it never will: " \
             "give it a queue of its own, and name that in queue_slots or --queue-slots"
      run.log(text)
      warn "muster: #{text}"
    end

    def fetch_json(method, path, expected, **options)
      request_with_retries(method, path, **options) { parse_json_with_key(_1, expected) }
    end

    # Parses an answer. Returns nil if it lacks the `expected` key, and so is not muster's.
    def parse_json_with_key(text, expected)
      JSON.parse(text).then { _1 if _1.is_a?(Hash) && !_1[expected].nil? }
    end

    # Repeats the request while muster is away; with `once`, only if it cannot have arrived.
    def request_with_retries(method, path, wait: 0, limit: @config.timeout, once: false, **options,
                             &reader)
      deadline ||= HTTP::Deadline.new(limit)
      query = "?wait=#{(wait * 1000).ceil}ms" if wait.positive?
      options[:body] ||= "" if %w[POST PUT].include?(method)
      @http.request(method, "#{path}#{query}", deadline, wait:, **options, &reader)
    rescue HTTP::Failure => e
      wait = 0 # a retry does not wait again, or the call would time out although muster is back
      retry if may_retry?(e, method, once) && deadline.pause_and_retry?(@http.urls.size)
      raise e.to_error, cause: e.cause
    end

    def may_retry?(failure, method, once)
      unsupported_read = method == "GET" && failure.code == "unknown_type"
      failure.temporary && !unsupported_read && (!once || failure.unsent?)
    end

    def batch_path(name) = "/v1/batches/#{Options.to_name(name, "the batch").gsub("/", "%2F")}"
    def build_struct(struct, json) = struct.new(**struct.members.to_h { [_1, json[_1.name]] })

    def parse_job(json)
      build_struct(JobInfo, json).tap do |job|
        %i[error progress].each { job[_1] &&= job[_1].transform_keys(&:to_sym) }
        %i[created_at run_at started_at finished_at].each { job[_1] &&= Time.iso8601(job[_1]) }
        job.attempts.each { _1.transform_keys!(&:to_sym) }
        job.steps = job.steps.to_a.map { parse_step(_1) }
      end
    end
  end
end
