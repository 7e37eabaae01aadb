# frozen_string_literal: true

module Muster
  # The methods of Muster that submit jobs: at once, after a commit, or at the end of a `bulk`.
  # They are public as methods of Muster; only this module is internal.
  # @api private
  module Submitting
    # Returns when the job is stored or spooled, or raises SubmitError. Within `bulk` or a
    # transaction of Rails it returns nil; the block gets the job in either case.
    def submit(kind, args = {}, **options, &on_stored)
      submission = Submission.new(kind, args, options)
      submission.on_stored = on_stored

      outcome, = submit_all([submission])
      raise outcome if outcome.is_a?(SubmitError)

      outcome
    end

    # Submits a job for each element, or raises SubmitManyError.
    def submit_many(kind, list, **options)
      submissions = list.each_with_index.map do |args, index|
        Submission.new(kind, args, options, index)
      end
      outcomes = submit_all(submissions)
      SubmitManyError.raise_if_any(outcomes).compact
    end

    # Returns a Submitted or a SubmitError for each submission, or nil for one that waits.
    def submit_all(submissions)
      config.within_hooks(:submit, submissions) do
        submissions.each(&:finalize_options)
        submissions.each { |submission| OptionRules.check_own_key(submission.options) }
        Database.adopt(submissions) if config.sql_database && !@fake
        refusals = defer_until_commit(submissions)

        all_due = refusals.empty? && !current_bulk && submissions.none?(&:waiting?)
        if all_due
          store_submissions(submissions)
        else
          store_or_collect(submissions, refusals)
        end
      end
    end

    # Ends the wait for `scope`, which is a transaction or a `bulk`, and stores the submissions that
    # wait for nothing else.
    def release(submissions, scope)
      due = submissions.select { |submission| submission.release(scope) }
      outcomes = store_submissions(due)
      SubmitManyError.raise_if_any(outcomes)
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
        stored = finish_bulk(collected)
      end
      stored
    end

    # The submissions of the innermost open `bulk`, or nil. A forked child ignores its parent's.
    def current_bulk
      by_pid = Thread.current[:muster_bulk]
      by_pid[Process.pid] if by_pid
    end

    private

    # A job that waits for a commit is checked now, while the application can still roll back.
    # Returns the refusals, by submission.
    def defer_until_commit(submissions)
      return {} unless @after_commit

      @after_commit.defer(submissions) do |submission|
        backend.find_refusal(submission) unless @fake
      end
    end

    def store_or_collect(submissions, refusals)
      accepted = submissions.reject { |submission| refusals.key?(submission) }
      collect_in_bulk(accepted) if current_bulk

      due = accepted.reject(&:waiting?)
      due_outcomes = due.zip(store_submissions(due)).to_h
      outcomes = refusals.merge(due_outcomes)
      return [] if outcomes.empty?

      submissions.map { |submission| outcomes[submission] }
    end

    def collect_in_bulk(submissions)
      # With `sql`, a job must stay in its transaction, which may end before the bulk does.
      collected = submissions.select(&:may_wait?)
      collected.each { |submission| submission.await(:bulk) }
      current_bulk.concat(collected)
    end

    # Returns the stored jobs. A nested `bulk` leaves its jobs to the one around it.
    def finish_bulk(collected)
      return release(collected, :bulk) unless current_bulk

      current_bulk.concat(collected)
      []
    end

    def store_submissions(submissions)
      outcomes = Submission.map_runs(submissions, :sql) do |part|
        through_sql = part.first.sql && !@fake
        through_sql ? SQL.submit(part) : store_in_backend(part)
      end

      submissions.zip(outcomes) do |submission, outcome|
        submission.on_stored&.call(outcome) if outcome.is_a?(Submitted)
      end
      outcomes
    end

    def store_in_backend(submissions)
      outcomes = backend.submit(submissions)
      return outcomes unless submissions.any?(&:must_run)

      Expiry.retry_refused(submissions, outcomes) do |late|
        late.select(&:must_run).each(&:drop_expiry)
        backend.submit(late)
      end
    end
  end
end
