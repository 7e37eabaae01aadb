# frozen_string_literal: true

module Muster
  class Steps
    # Calls the block of a `run`, and stores how each try has ended.
    # @api private
    module Tries
      # Fails the step with `attempts` that has raised this error, unless it was given up. The job
      # then runs again at once, so that its handler gets the StepError.
      def make_last_try(error)
        close
        causes = Exceptions.with_causes(error)
        own, row = @tracker.received.find do |one, _|
          Exceptions.with_causes(one).intersect?(causes)
        end
        return unless row && row[:has_tries_left] && !Steps.given_up?(row)

        write_row(row, state: "failed", error: error_fields(own))
        raise Pause.new(snooze: "0ms"), cause: nil
      end

      private

      def run_and_store_work(row, attempts, &work)
        last = attempts && announce_try(row, attempts)
        start = Process.clock_gettime(Process::CLOCK_MONOTONIC)
        result, error = call_work(row[:name], &work)
        took_ms = ((Process.clock_gettime(Process::CLOCK_MONOTONIC) - start) * 1000).floor
        return store_value(row, result, took_ms) unless error

        row[:has_tries_left] = attempts && !last && !error.is_a?(Park)
        state = attempts && !row[:has_tries_left] ? "failed" : "open"
        stored = write_row(row, state:, error: error_fields(error), took_ms:)
        stored[:state] == "open" ? raise(error) : stored
      end

      # Lets the broker count a try that hangs or kills its process. Returns whether it is the last.
      def announce_try(row, attempts)
        number = row[:tries] + (TRY_CODES.include?(row.dig(:error, :code)) ? 0 : 1)
        code = number >= attempts ? LAST_TRY : TRYING
        write_row(row, error: { code:, message: "" })
        code == LAST_TRY
      end

      # Calls the step's block. Returns its value and nil, or nil and its error.
      def call_work(name)
        [yield(@tracker.key(name)), nil]
      rescue Exception => e # rubocop:disable Lint/RescueException
        @run.stop_reason || !@run.failure(e) ? raise : [nil, e]
      end

      # The work is done, so the step is closed even if the library or muster refuses its value.
      def store_value(row, value, took_ms)
        result = Steps.park_if_refused(row[:name]) { to_storable(value) }
        write_row(row, state: "done", result:, took_ms:)
      rescue Park => e
        message = e.message.delete_prefix("step #{row[:name]}: ")[0, Run::MAX_REASON]
        write_row(row, state: "failed", error: { code: UNSTORED, message: }, took_ms:)
      end

      def to_storable(value)
        @run.check_storable(Values.storable?(value) ? value : Conversion.convert(value), "value")
      rescue StandardError, ScriptError => e
        raise Error, Values.to_utf8(e.message)
      end

      # The code of a Park must not pass for one of the library's own.
      def error_fields(error)
        @run.error_code_and_message(error).tap { _1[:code].prepend("_") if CODES.any?(_1[:code]) }
      end
    end
  end
end
