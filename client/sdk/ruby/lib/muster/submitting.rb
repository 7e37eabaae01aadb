# frozen_string_literal: true

module Muster
  # The methods of Muster that submit jobs: at once, after a commit, or at the end of a `bulk`.
  module Submitting
    # Returns when the job is stored or spooled, or raises SubmitError. Within `bulk` or a
    # transaction of Rails it returns nil; the block gets the job in either case.
    def submit(kind, args = {}, **options, &on_stored)
      submission = Submission.new(kind, args, options)
      submission.on_stored = on_stored
      outcome, = submit_all([submission])
      outcome.is_a?(SubmitError) ? raise(outcome) : outcome
    end

    # Submits a job for each element, or raises SubmitManyError.
    def submit_many(kind, list, **options)
      submissions = list.each_with_index.map { |args, i| Submission.new(kind, args, options, i) }
      SubmitManyError.raise_if_any(submit_all(submissions)).compact
    end

    # Returns a Submitted or a SubmitError for each submission, or nil for one that waits.
    def submit_all(submissions)
      config.within_hooks(:submit, submissions) do
        submissions.each(&:finalize_options).each { OptionRules.check_own_key(_1.options) }
        Database.adopt(submissions) if config.sql_database && !@fake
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

    # The submissions of the innermost open `bulk`, or nil. A forked child ignores its parent's.
    def current_bulk = Thread.current[:muster_bulk]&.[](Process.pid)

    private

    def store_or_collect(submissions, refusals)
      accepted = submissions.reject { refusals.key?(_1) }
      # With `sql`, a job must stay in its transaction, which may end before the bulk does.
      current_bulk&.concat(accepted.select(&:may_wait?).each { _1.await(:bulk) })
      due = accepted.reject(&:waiting?)
      outcomes = refusals.merge(due.zip(store_submissions(due)).to_h)
      outcomes.empty? ? [] : submissions.map { outcomes[_1] }
    end

    def store_submissions(submissions)
      outcomes = Submission.map_runs(submissions, :sql) do |part|
        part.first.sql && !@fake ? SQL.submit(part) : backend.submit(part)
      end
      submissions.zip(outcomes) { |job, sent| job.on_stored&.call(sent) if sent.is_a?(Submitted) }
      outcomes
    end
  end
end
