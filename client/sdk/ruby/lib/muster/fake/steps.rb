# frozen_string_literal: true

module Muster
  class Fake
    # The fake's version of Client::Steps. No time passes: a sleep ends with the run that began it.
    # @api private
    module Steps
      def read_step_rows(run) = find(run.id).steps.map { copy_row(_1) }

      def write_step(run, fields)
        job = find(run.id)
        @lock.synchronize do
          check_signals(job, fields[:signals]) if fields[:signals]
          row = job.step(fields[:name]) || job.add_step(fields[:name], fields[:type])
          update_row(row, fields) if row[:state] == "open"
          take_signal(job, row)
          job.awaited = row if row[:state] == "open" && row[:type] != "run"
          copy_row(row)
        end
      end

      def send_signal(id, fields)
        job = find(id)
        name = fields[:name]
        closed = { state: fields[:error] ? "failed" : "done", error: fields[:error],
                   result: Values.copy(fields[:value]) }
        row = job.step(name)
        return true if row && row[:type] != "run" && !row[:signals] && row >= closed

        row_for_signal(job, name, row).merge!(closed, ended_at: Time.now)
        job.steps.each { take_signal(job, _1) }
        run_inline if inline && !Muster.current_run
        false
      end

      private

      def copy_row(row)
        { **row, **step_times.fetch(row, {}), result: Values.copy(row[:result]), left_ms: 0 }
      end

      def step_times = @step_times ||= {}.compare_by_identity

      # These times order the steps, so they advance even if a test has frozen the clock.
      def record_times(row, took_ms)
        @step_time = [Process.clock_gettime(Process::CLOCK_MONOTONIC), @step_time.to_f + 1e-6].max
        step_times[row] ||= { started_at: @step_time - (took_ms.to_f / 1000) }
        step_times[row][:ended_at] = @step_time
      end

      def waits_for_parked_children?(job)
        job.collector? && !job.args["if_failed"] &&
          Muster::Steps::Collector.awaited?(job.args, job.after.first)
      end

      def untaken(job, names)
        names - job.steps.flat_map { _1[:signals] if _1 in { state: "done" | "failed" } }
      end

      def check_signals(job, names)
        steps = job.steps.reject { _1[:type] == "wait" }.map { _1[:name] }
        if names.intersect?(steps)
          raise Error, "a signal name conflicts with a step name; rename one of them"
        end
        return unless untaken(job, names).empty?

        raise Error, "earlier wait steps have already consumed all of these signals"
      end

      # Closes a wait with the first of its signals that has come.
      def take_signal(job, row)
        return unless row in { state: "open", signals: }

        names = untaken(job, signals)
        sent = job.steps.find { names.include?(_1[:name]) && (_1 in { state: "done" | "failed" }) }
        row.merge!(sent.slice(:state, :result, :error, :ended_at), signals: [sent[:name]]) if sent
      end

      def update_row(row, fields)
        record_times(row, fields[:took_ms])
        tried = fields[:took_ms] || Muster::Steps::TRY_CODES.include?(fields.dig(:error, :code))
        row[:tries] += 1 if tried && !Muster::Steps::CODES.include?(row.dig(:error, :code))
        row.merge!(state: fields[:state], result: Values.copy(fields[:result]),
                   error: fields[:error], **fields.slice(:signals))
        row[:until] ||= Time.now + (fields[:timeout_ms] / 1000r) if fields[:timeout_ms]
        row[:ended_at] = Time.now unless row[:state] == "open"
      end

      def row_for_signal(job, name, row)
        is_awaited = (job.awaited in { state: "open", signals: }) && signals.include?(name)
        code, problem =
          if job.ended? && job.state != "parked" then ["wrong_state", "the job is #{job.state}"]
          elsif is_awaited && (row in { state: "timeout" })
            return job.awaited.merge!(signals: [name])
          elsif row in { state: "timeout" } | { type: "sleep", state: "done" }
            ["too_late", "the wait timed out before the signal arrived"]
          elsif row in { type: "run" } | { signals: Array } | { state: "done" | "failed" }
            ["key_conflict", "either the step has already completed with a different value, " \
                             "or it is a run step, which cannot receive signals"]
          end
        raise Error.new("step #{name}: #{problem}", code:) if code

        row || job.add_step(name, "wait")
      end

      # Lets the wait with the first deadline time out. Returns its job, or nil if there is none.
      def time_out_first_wait
        job = all.select { _1.waits_at_step? && _1.awaited[:until] }.min_by { _1.awaited[:until] }
        job&.tap { _1.awaited.merge!(state: "timeout", ended_at: Time.now) }
      end
    end
  end
end
