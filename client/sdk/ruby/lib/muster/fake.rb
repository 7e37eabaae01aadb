# frozen_string_literal: true

require "monitor"
require_relative "fake/job"
require_relative "fake/batch"
require_relative "fake/routes"
require_relative "fake/steps"

Muster.const_get(:Steps) # loads them now, since the threads of jobs would race to autoload them

module Muster
  # Stands in for muster in tests: jobs stay in memory, and run when the test says so.
  class Fake
    include Routes
    include Steps

    MAX_RUNS = 10_000

    # If true, a submit gives the job one attempt at once, and raises its error.
    attr_accessor :inline

    def initialize(inline: false, &restore)
      @inline = inline
      @restore = restore
      @lock = Monitor.new
      clear
    end

    # Forgets all jobs, batches and schedules.
    def clear
      @jobs = {}
      @keys = {}
      @schedules = {}
      @batches = Hash.new { |batches, name| batches[name] = Batch.new(name) }
    end

    # Sends submits to muster again.
    def restore = @restore.call

    # Every job that was submitted, in order, with its options.
    def all = settle_waiters.values

    # The args of the jobs of a class or kind, as they are after JSON.
    def of(kind)
      kind = kind.respond_to?(:muster_kind) ? kind.muster_kind : kind.to_s
      all.select { _1.kind == kind }.map(&:args)
    end

    # Gives each waiting job one attempt, whatever its delay, and also the jobs that these submit.
    # Returns those that ran. A failure shows in the job, and does not raise. An attempt goes on
    # after a sleep, a signal or a call. If no job can run at all, a wait times out.
    def run
      time_out_first_wait if all.none? { runnable?(_1) }
      ran = {}.compare_by_identity
      due = -> { all.find { (!ran.key?(_1) || _1.woken_from_step?) && runnable?(_1) } }
      yield_while_found(due) { ran[_1] = run_attempt(_1) }
      ran.keys
    end

    # The other public methods are those of Client.

    def submit(submissions)
      submissions.map { submit_one(_1) }.tap { run_inline if inline }
    end

    def find(id)
      settle_waiters.fetch(id) { raise Error.new("job #{id} not found", code: "not_found") }
    end

    def cancel(id) = find(id).tap { |job| job.cancel { submit_one(_1) } }

    # Runs the job and those that it waits for, since nobody else would.
    def wait(id, _seconds)
      due = -> { runnable_job_or_blocker(find(id)) || any_runnable_or_time_out(find(id)) }
      yield_while_found(due) { run_attempt(_1) }
      find(id)
    end

    def batch(name) = settle_waiters.then { find_batch(name).info }

    def each_result(name)
      find_batch(name).members.each do |job|
        next unless job.options[:keep_result] && job.state == "completed"

        yield BatchResult.new(id: job.id, queue: job.queue, result: job.result)
      end
    end

    private

    def submit_one(submission)
      key = submission.options[:idempotency_key]
      Expiry.check(submission.options)
      @lock.synchronize do
        store_job(Job.build(format("%013d", @jobs.size + 1), submission, inline), key)
      end
    rescue Error => e
      SubmitError.new(e, idempotency_key: key)
    end

    # Returns the error of the attempt, or nil.
    def run_attempt(job) = job.run_attempt { submit_one(_1) }

    # Runs the new jobs and those that they unblock: failure handlers, and jobs with `after`.
    def run_inline
      errors = []
      due = lambda do
        all.find { _1.inline && (_1.attempts.empty? || _1.woken_from_step?) && runnable?(_1) }
      end
      yield_while_found(due) { errors << run_attempt(_1) }
      raise errors.compact.first if errors.any?
    end

    def store_job(job, key)
      known = find_key_holder(job, key)
      Batch.check_duplicate(job, known) if known
      stored = known || merge_duplicate(job) || add_job(job)
      use = [stored, [job.kind, job.args], job.options[:idempotency_until]]
      @keys[[job.queue, key]] = use if key && !known
      Submitted.new(id: stored.id, idempotency_key: key, duplicate: !stored.equal?(job),
                    watch_token: "fake", batch_watch_token: job.batch && "fake")
    end

    def find_key_holder(job, key)
      known, request, tied_until = @keys[[job.queue, key]]
      settle_waiters if known&.waiting
      return if !known || (tied_until && known.freed_key?(tied_until))
      return known if tied_until || request == [job.kind, job.args]

      raise Error.new("the idempotency key was already used with a different kind " \
                      "or different args", code: "key_conflict")
    end

    def merge_duplicate(job)
      other = job.unique_key && all.find { _1.accepts_duplicate?(job) }
      other.args = job.args if other && job.options[:debounce] && !other.started_at
      other
    end

    def add_job(job)
      settle_waiters if job.batch
      @batches[job.batch].check_not_ended if job.batch
      job.after&.each { @batches[_1].check_min_members(job.options.fetch(:expect, 1)) }
      @batches[job.batch].members << job if job.batch
      job.after&.each { @batches[_1].seal }
      @jobs[job.id] = job
    end

    def find_batch(name)
      return @batches[name] if @batches[name].exists?

      raise Error.new("batch #{name} not found", code: "not_found")
    end

    # Makes ready, or cancels, the jobs whose batches have their outcome. Returns all jobs by ID.
    def settle_waiters
      @lock.synchronize do
        loop { break unless @jobs.values.any? { settle_waiter(_1) } }
        @jobs
      end
    end

    # Returns whether the job has just stopped waiting, which may decide other batches.
    def settle_waiter(job)
      job.waiting &&
        job.release_or_cancel_waiter(awaited_batches(job).map(&:info)) { submit_one(_1) }
    end

    def awaited_batches(job) = job.after.map { @batches[_1] }

    def first_in_group(job)
      group = job.ordered_group
      (group && @jobs.values.find { _1.holds_up_group?(group) }) || job
    end

    def runnable?(job)
      return false if !job.neither_ended_nor_running? || job.waiting || job.waits_at_step?

      # A collector would snooze for as long as a child is parked.
      return awaited_batches(job).first.info.state != "parked" if waits_for_parked_children?(job)

      first_in_group(job).equal?(job)
    end

    # Returns this job if it can run now, or else a runnable job that it waits for, or nil.
    def runnable_job_or_blocker(job, seen = {}.compare_by_identity)
      return job if runnable?(job)
      return if job.ended? || seen.key?(job)

      seen[job] = true
      ahead = job.waiting ? awaited_batches(job).flat_map(&:members) : [first_in_group(job)]
      ahead.lazy.filter_map { runnable_job_or_blocker(_1, seen) }.first
    end

    # Picks any job to run while steps wait, since it may send the signal. A wait times out only
    # when no job can run.
    def any_runnable_or_time_out(job)
      return if job.ended? || all.none?(&:waits_at_step?)

      all.select { runnable?(_1) }.min_by { _1.attempts.size } || time_out_first_wait
    end

    def yield_while_found(finder)
      (@jobs.size + MAX_RUNS).times do
        job = finder.call
        return nil unless job

        yield job
      end
      raise Error, "possible infinite loop: jobs keep running or submitting more jobs"
    end
  end
end
