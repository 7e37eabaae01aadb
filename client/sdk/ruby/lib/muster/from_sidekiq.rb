# frozen_string_literal: true

require "digest"
require "sidekiq"
require "sidekiq/api"
require_relative "../muster"
require_relative "active_job/envelope"
require_relative "sidekiq/processes"

module Muster
  # Moves the jobs of Sidekiq from Redis to muster. A job leaves Redis only after muster has stored
  # it, and has an idempotency key, so this can be interrupted and repeated.
  class FromSidekiq
    PAGE = 200
    SIDEKIQ_RETRIES = 25
    WRAPPERS = %w[ActiveJob::QueueAdapters::SidekiqAdapter::JobWrapper
                  Sidekiq::ActiveJob::Wrapper].freeze
    JOB_ERRORS = %w[invalid too_big key_conflict].freeze # other errors affect all jobs

    def initialize
      @moved = Hash.new(0)
      @left = 0
    end

    # Moves all jobs and prints a summary. Returns whether every job could be moved.
    def call(dead_file)
      if Sidekiq::Processes.count_plain.positive?
        raise Error, "Sidekiq is running against Redis, so moving jobs could cause them to run " \
                     "twice; stop Sidekiq first (a killed process stays listed for up to a minute)"
      end

      dead_count = export_dead_jobs_to_file(dead_file)

      # The sets go first, since a queued job starts at once and may cancel a scheduled one.
      move_sorted_set("retry")
      move_sorted_set("schedule")
      ::Sidekiq::Queue.all.each { |queue| move_queue("queue:#{queue.name}") }

      print_summary(dead_count, dead_file)
      @left.zero?
    end

    private

    def redis(&block) = ::Sidekiq.redis(&block)

    def print_summary(dead_count, dead_file)
      @moved.sort.each do |(kind, queue), count|
        puts "moved #{count} #{kind} to queue #{queue}"
      end

      total = @moved.values.sum
      puts "#{total} moved, #{dead_count} dead in #{dead_file}, " \
           "#{@left} could not be moved"
    end

    # Moves a queue's jobs, oldest first. The oldest is at the end of the Redis list.
    def move_queue(key)
      read_page = lambda do |skip|
        redis { |connection| connection.lrange(key, -skip - PAGE, -skip - 1) }.reverse
      end
      move_jobs_by_page(read_page) do |payload|
        redis { |connection| connection.lrem(key, -1, payload) }
      end
    end

    def move_sorted_set(key)
      read_page = lambda do |skip|
        redis { |connection| connection.zrange(key, skip, skip + PAGE - 1, withscores: true) }
      end
      move_jobs_by_page(read_page) do |payload|
        redis { |connection| connection.zrem(key, payload) }
      end
    end

    # Submits jobs page by page, and yields each stored payload so that it is removed. `read_page`
    # returns payloads with their times, after skipping those that stay in Redis.
    def move_jobs_by_page(read_page, &remove)
      left_before = @left
      until (entries = read_page.call(@left - left_before)).empty?
        move_page(entries, &remove)
      end
    end

    def move_page(entries)
      payloads_by_job = {}
      entries.each do |payload, at|
        job = payload_to_submission(payload, at)
        payloads_by_job[job] = payload if job
      end

      outcomes = Muster.submit_all(payloads_by_job.keys)
      payloads_by_job.zip(outcomes) do |(job, payload), outcome|
        next skip_job_or_raise(payload, outcome) if outcome.is_a?(SubmitError)

        yield payload
        @moved[[job.kind, job.options[:queue]]] += 1
      end
    end

    def skip_job_or_raise(payload, error)
      raise error unless JOB_ERRORS.include?(error.code)

      report_unmoved_job(payload, error)
    end

    def report_unmoved_job(payload, error)
      warn "job left in Redis: #{error.message[0, 500]} (payload: #{payload[0, 200]})"
      @left += 1
      nil
    end

    # Adds Sidekiq's dead jobs to the file, which is replaced atomically. They also stay in Redis.
    def export_dead_jobs_to_file(path)
      payloads = redis { |connection| connection.zrange("dead", 0, -1) }
      jobs = payloads.filter_map { |payload| payload_to_submission(payload, nil, dead: true) }

      lines = read_lines(path)
      jobs.each(&:finalize_options)
      lines |= jobs.map { |job| job.to_json_line({}) }

      text = lines.map { |line| "#{line}\n" }.join
      File.write("#{path}.new", text, perm: 0o600)
      File.rename("#{path}.new", path)
      lines.size
    end

    def read_lines(path)
      return [] unless File.exist?(path)

      File.readlines(path, chomp: true, encoding: "UTF-8")
    end

    def payload_to_submission(payload, at, dead: false)
      job = JSON.parse(payload)
      raise Error, "not a Sidekiq job" unless sidekiq_job?(job)

      options = Options.normalize(queue: job["queue"], spool: false, at: at&.to_f)
      return build_sidekiq_submission(job, payload, **options) if Muster.sidekiq

      max_attempts = attempts_left(job) unless dead
      build_submission(job, **options, idempotency_key: "sidekiq/#{job["jid"]}", max_attempts:)
    rescue Error, JSON::ParserError => e
      report_unmoved_job(payload, e)
    end

    def sidekiq_job?(job)
      return false unless job.is_a?(Hash) && job["jid"] && job["args"].is_a?(Array)
      return true unless WRAPPERS.include?(job["class"])

      job["args"].first.is_a?(Hash)
    end

    # For muster/sidekiq. The key is not the jid, which may have moved before and come back.
    def build_sidekiq_submission(job, payload, **options)
      options[:idempotency_key] = "sidekiq/#{Digest::SHA256.hexdigest(payload)}"
      job = job.except("at")
      return Sidekiq::Envelope.build_retry(job, **options) if options[:at] && job["retry_count"]

      Sidekiq::Envelope.build_submission(job, **options)
    end

    def build_submission(job, **options)
      kind, args = job.values_at("class", "args")
      return ActiveJob::Envelope.build_submission(args.first, **options) if WRAPPERS.include?(kind)

      Submission.new(kind, args, options)
    end

    # The attempts that the job has left. Sidekiq's retry_count is 0 after the first failure.
    def attempts_left(job)
      return 1 if job["retry"] == false

      retries = job["retry"].is_a?(Integer) ? job["retry"] : SIDEKIQ_RETRIES
      retry_count = job["retry_count"] || -1
      [retries - retry_count, 1].max
    end
  end
end
