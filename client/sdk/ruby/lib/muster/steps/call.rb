# frozen_string_literal: true

module Muster
  class Steps
    # The jobs of a `call`: the children in a batch, and a Collector that waits for that batch.
    # @api private
    class Call
      MODES = %w[wait throw return].freeze
      BATCH = %r{\A[0-9a-z]{13}/\d+\.\d+\z} # the caller's ID, and the origin of its step
      RETRY_PAUSE = 0.5 # seconds; submits fail fast during an outage

      # Fails the row of a call that has timed out, once all of its jobs have stopped.
      def self.time_out(run, row)
        raise Pause.new(snooze: "500ms") if cancel_children(run, row).positive?

        # Every replay hands this text to the handler, so it must not change between versions.
        row.merge!(state: "failed", error: { code: "timeout", message: "the call has timed out" })
      end

      # Cancels the children of a call, and theirs. Returns how many of them have not yet stopped.
      def self.cancel_children(parent, row)
        batch = "#{parent.id}/#{row[:origin]}"
        children = Muster.list_jobs(batch:, limit: 1 << 30).filter_map do |child|
          child.ended? ? child : Collector.unless_obsolete { Muster.cancel(child.id) }
        end
        # A cancelled job is pending while it runs. It may still submit jobs, so this is read first.
        pending = Collector.unless_obsolete { Muster.batch(batch).pending } || 0
        pending + children.reject { _1.state == "completed" }.sum { cancel_calls_of(_1) }
      end

      def self.cancel_calls_of(job)
        rows = Collector.unless_obsolete { Muster.find(job.id).steps } || []
        rows.select { _1 in { type: "call", state: "open" | "timeout" } }
            .sum { cancel_children(job, _1) }
      end

      # Returns a child's result, or the StepError for which it stands.
      def self.outcome(name, result)
        error = result[Collector::ERROR] if result.is_a?(Hash) && (result.values in [Hash])
        error ? StepError.new(name.to_s, code: error["code"], message: error["message"]) : result
      end

      def initialize(run, list, if_failed, options)
        raise Error, "expected an array of child jobs, got #{list.class}" unless list in Enumerable
        raise Error, "if_failed must be one of #{MODES.join(", ")}" unless MODES.include?(if_failed)

        @run = run
        @if_failed = if_failed unless if_failed == "wait"
        # A parked child could be retried after its caller has compensated for it.
        @options = @if_failed ? { discard_failed: true, **options } : options
        @list = list.to_a
        @children = build_children
        return unless @children.any? { in_callers_group?(_1.options) } && ordered_caller?

        raise Error, "the child job would deadlock with its parent in the same ordered group; " \
                     "use a different group or queue"
      end

      def empty? = @children.empty?

      # Submits the children and the collector, and returns the step's row. The block writes that
      # row before each try, since the call may time out during an outage.
      def submit
        retry_through_outage do
          row = yield
          submit_once(row, @children || build_children) if row[:state] == "open"
          row
        ensure
          @children = nil # the hooks may have changed them
        end
      end

      private

      def retry_through_outage
        yield
      rescue Error => e
        raise unless e.worth_waiting?

        @run.sleep(RETRY_PAUSE)
        retry
      end

      # The row's origin determines the batch and all keys, so this is safe to repeat.
      def submit_once(row, children)
        batch = "#{@run.id}/#{row[:origin]}"
        return if Collector.unless_obsolete { Muster.batch(batch).state != "open" } # it is sealed

        children.each.with_index(1) do |child, number|
          child.options.merge!(batch:, keep_result: true, idempotency_key: "#{batch}/#{number}",
                               idempotency_until: nil, sql: nil)
        end
        ids = SubmitManyError.raise_if_any(Muster.submit_all(children)).map(&:id)
        args = { id: @run.id, name: row[:name], ids:, if_failed: @if_failed }.compact
        Collector.submit(args, batch, queue: @run.queue, priority: Muster.find(@run.id).priority)
      end

      def build_children = @list.map { build_submission(@options, *_1) }

      def build_submission(shared, job, args = {}, own = {})
        options = shared.merge(own).transform_keys(Job::Submitter::ALIASES)
        return job.muster_submission(args, **options) if job.respond_to?(:muster_submission)
        raise Error, "expected a job class or a job kind, got #{job}" unless job in String | Symbol

        Submission.new(job, args, options)
      end

      def in_callers_group?(options)
        options[:group_key].to_s == @run.group_key &&
          (options[:queue] || "default").to_s == @run.queue
      end

      # A unique key without a group is an ordered group.
      def ordered_caller?
        job = retry_through_outage { Muster.find(@run.id) }
        job.ordered || job.unique_key == job.group_key
      end
    end
  end
end
