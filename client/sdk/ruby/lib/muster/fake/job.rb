# frozen_string_literal: true

module Muster
  class Fake
    # A job in the fake. It is `waiting` until its batches let it go.
    class Job < JobInfo
      MAX_ATTEMPTS = 25
      # By the answer of a run: the outcome of the attempt, and the state of the job.
      OUTCOMES = { ok: %w[completed completed], error: %w[failed scheduled],
                   park: %w[failed parked], snooze: %w[snoozed scheduled],
                   failure: %w[failed scheduled], hold: %w[snoozed scheduled],
                   discard: %w[cancelled cancelled] }.freeze

      attr_accessor :options, :waiting, :inline
      # The row of the step at which the last run has ended, or nil.
      attr_accessor :awaited

      def self.build(id, submission, inline)
        options = submission.options
        later = options.slice(:delay, :at, :debounce, :after).any?
        job = new(id:, kind: submission.kind, args: JSON.parse(submission.json), failures: 0,
                  state: later ? "scheduled" : "ready", attempts: [], steps: [],
                  created_at: Time.now, queue: "default", group_key: options[:unique_key],
                  **options.slice(*members))
        job.options = options
        job.inline = inline
        job.waiting = job.after&.any?
        job
      end

      def neither_ended_nor_running? = !ended? && !@run

      def waits_at_step?
        neither_ended_nor_running? && (awaited in { state: "open", type: "wait" | "call" })
      end

      def woken_from_step? = !awaited.nil? && !waits_at_step?
      def collector? = kind == Muster::Steps::Collector::KIND
      def step(name) = steps.find { _1[:name] == name }

      def add_step(name, type)
        steps << { name:, type:, state: "open", origin: "#{attempts.size + 1}.#{steps.size + 1}",
                   tries: 0, started_at: Time.now, result: nil, error: nil }
        steps.last
      end

      # The key of the job's ordered group, or nil. A unique key without a group makes its own.
      def ordered_group = ([queue, group_key] if options[:ordered] || grouped_by_unique_key?)

      def holds_up_group?(group)
        return false if waiting || ordered_group != group

        state == "parked" ? !(options[:skip_parked] || grouped_by_unique_key?) : !ended?
      end

      def accepts_duplicate?(other)
        [queue, kind, unique_key] == [other.queue, other.kind, other.unique_key] && !ended? &&
          (!started_at || options[:unique_until] == "ended")
      end

      # Whether the job has freed a key that was tied to it. No time passes in the fake.
      def freed_key?(tied_until)
        over = tied_until == "ended" || options[:retain_for] == "0ms"
        state == "cancelled" || (state == "completed" && over)
      end

      def matches?(filter)
        own = { **options, **to_h }
        filter.all? { |key, value| key == :before ? id < value.to_s : own[key] == value.to_s }
      end

      # The count of its batch to which the job belongs.
      def batch_category
        return :pending unless ended?
        return :completed if error in { code: "not_needed" }

        state == "cancelled" ? :lost : state.to_sym
      end

      # Makes the job ready, or cancels it, if its batches say so. Returns whether its wait is over.
      def release_or_cancel_waiter(batches, &submit)
        code = waiter_verdict(batches) or return false
        self.waiting = false
        self.state = code == "go" ? "ready" : "cancelled"
        self.error = { code:, message: nil } unless code == "go"
        handle_cancel(code, &submit) if code == "batch_failed"
        true
      end

      def cancel(&submit)
        if state == "completed"
          raise Error.new("job #{id} has already completed", code: "wrong_state")
        end

        self.waiting = false
        return @run.stop("cancel") if @run

        handle_cancel("cancelled", &submit) unless ended?
        self.state = "cancelled"
      end

      # Runs one attempt, and returns its error or nil. If the job has failed for good, the block
      # gets the Submission of its failure handler.
      def run_attempt(&submit)
        raise Error, "no handler found for job kind #{kind}; load its job class" unless handled?

        awaited&.merge!(state: "done", ended_at: Time.now) if awaited in { type: "sleep" }
        self.state = "running"
        self.started_at ||= Time.now
        @log = self.awaited = nil
        @run = Run.new(Values.copy(job_line)) { apply_report(_1) }
        answer = @run.perform
        answer = { discard: true } if @run.stop_reason && !answer.key?(:ok)
        end_attempt(answer, &submit)
        @run.error.tap { @run = nil }
      end

      private

      def handled? = collector? || Muster.sidekiq || Muster.handlers.key?(kind)
      def grouped_by_unique_key? = unique_key && !options[:group_key]

      # A discard with an error is a failure for good, after which the job is not kept.
      def end_attempt(answer, &submit)
        case answer
        in { discard: Hash => fault } then apply_answer(:park, fault)
        in { snooze: _, failure: } then apply_answer(:failure, failure)
        else apply_answer(*answer.first)
        end
        handle_cancel(&submit) if answer[:discard] == true
        fail_for_good(&submit) if state == "parked"
        self.state = "cancelled" if answer[:discard]
      end

      def handle_cancel(code = @run.stop_reason ? "cancelled" : "discarded", &submit)
        fail_for_good({ code:, message: "" }, &submit) if options[:handle_cancelled]
      end

      def fail_for_good(error = self.error)
        self.state = "cancelled" if options[:discard_failed]
        return if options[:on_failure] in nil | "none"

        inherited = options.slice(:queue, :priority, :traceparent)
        meta = JSON.generate({ id:, **error })
        yield Submission.new(options[:on_failure], args, { **inherited, meta: })
      end

      def job_line
        { max_attempts: MAX_ATTEMPTS, **options,
          **to_h.slice(:id, :kind, :queue, :args, :group_key, :checkpoint),
          attempt: used_attempts + 1, token: "#{id}.#{attempts.size + 1}" }
      end

      def waiter_verdict(batches)
        completed = batches.all? { _1.state == "completed" }
        pending, parked, lost = %i[pending parked lost].map { batches.sum(&_1).positive? }
        case options[:run_if]
        when "ended" then "go" unless pending
        when "failed" then parked || lost ? "go" : ("not_needed" if completed)
        else lost ? "batch_failed" : ("go" if completed)
        end
      end

      def apply_report(report)
        case report
        in { log: } then @log = "#{@log}#{log}"
        in { checkpoint: } then self.checkpoint = Values.copy(checkpoint)
        in { progress: }
          done, total = progress.values_at(:done, :total)
          percent = 100.0 * done / total if done && total&.positive?
          self.progress = { done:, total:, percent:, text: nil, **progress }
        end
      end

      def apply_answer(type, value = nil)
        outcome, self.state = OUTCOMES.fetch(type)
        fault = outcome == "failed" ? value : { code: nil, message: nil }
        record_failure(fault, counted: type != :failure) if outcome == "failed"
        self.awaited = nil unless type == :snooze
        self.error = nil if type == :ok
        self.result = Values.copy(value) if type == :ok
        self.finished_at = Time.now if ended?
        attempts << { attempt: attempts.size + 1, outcome:, log: @log, **fault }
      end

      def used_attempts = @uncounted ? 0 : failures

      # As in the broker, the count restarts when failures begin or cease to use attempts.
      def record_failure(fault, counted:)
        last = used_attempts + 1 >= options.fetch(:max_attempts, MAX_ATTEMPTS)
        self.state = "parked" if counted && last
        restarts = counted ? @uncounted && state != "parked" : !@uncounted
        self.failures = restarts ? 1 : failures + 1
        self.error = fault
        @uncounted = !counted
      end
    end
  end
end
