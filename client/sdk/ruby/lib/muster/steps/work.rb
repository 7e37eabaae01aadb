# frozen_string_literal: true

module Muster
  class Steps
    # What becomes of the block of a `run`: its tries, its value, and giving up on it.
    module Work
      # How values become JSON, by the names of classes, which need not be loaded. The first counts.
      CONVERSIONS = {
        "ActiveRecord::Base" => -> { _1.id || _1 }, "ActiveModel::Attributes" => :attributes,
        **%w[Time DateTime ActiveSupport::TimeWithZone].product([-> { _1.iso8601(3) }]).to_h,
        "Date" => :iso8601, "Symbol" => :name, "BigDecimal" => -> { _1.to_s("F") }, "Set" => :to_a,
        "Struct" => :to_h, "Data" => :to_h, "OpenStruct" => :to_h
      }.freeze

      # Opens a step again if the handler, and not a later step, has answered its error by a retry.
      def reopen_for(snooze)
        close
        row = @tracker.received[snooze.cause] unless @tracker.received.key?(snooze)
        write_row(row, error: error_fields(snooze.cause)) if row && Steps.given_up?(row)
      end

      private

      def run_and_store_work(row, attempts, &work)
        last = attempts && announce_try(row, attempts)
        start = Process.clock_gettime(Process::CLOCK_MONOTONIC, :millisecond)
        result, error = call_work(row[:name], &work)
        took_ms = Process.clock_gettime(Process::CLOCK_MONOTONIC, :millisecond) - start
        return store_value(row, result, took_ms) unless error

        state = last || (attempts && error.is_a?(Park)) ? "failed" : "open"
        stored = write_row(row, state:, error: error_fields(error), took_ms:)
        stored[:state] == "open" ? raise(error) : stored
      end

      # Lets the broker count a try that hangs or kills its process. Returns whether it is the last.
      def announce_try(row, attempts)
        number = row[:tries] + ((row in { error: { code: TRYING | LAST_TRY } }) ? 0 : 1)
        code = number >= attempts ? LAST_TRY : TRYING
        write_row(row, error: { code:, message: "try #{number} of #{attempts}" })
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
        result = park_if_refused(row[:name]) { to_storable(value) }
        write_row(row, state: "done", result:, took_ms:)
      rescue Park => e
        message = e.message.delete_prefix("step #{row[:name]}: ")[0, Run::MAX_REASON]
        write_row(row, state: "failed", error: { code: UNSTORED, message: }, took_ms:)
      end

      def to_storable(value)
        @run.check_storable(Values.storable?(value) ? value : convert(value, 0), "value")
      rescue StandardError, ScriptError => e
        raise Error, Values.to_utf8(e.message)
      end

      def convert(value, depth)
        raise Error, "it is circular, or nested too deeply" if depth > Values::MAX_DEPTH

        type = (CONVERSIONS.keys & value.class.ancestors.map(&:to_s)).first
        case value = CONVERSIONS.fetch(type, :itself).to_proc.call(value)
        when Array then value.map { convert(_1, depth + 1) }
        when Hash then value.to_h { |k, v| convert([(k in Integer) ? k.to_s : k, v], depth) }
        else value
        end
      end

      # The code of a Park must not pass for one of the library's own.
      def error_fields(error)
        @run.error_code_and_message(error).tap { _1[:code].prepend("_") if CODES.any?(_1[:code]) }
      end

      # Only a `run` can be given up, so the error of another step ends the run again.
      def give_up_failed_steps
        @tracker.received.each do |error, row|
          next if (error in Snooze | Hold) || (row && Steps.given_up?(row))
          next error.is_a?(Outcome) || raise(error) unless row in { type: "run" }

          classes = Enumerator.produce(error, &:cause).take_while(&:itself).map(&:class)
          message = "#{classes.join(" from ")}: #{error_fields(error)[:message]}"
          row.merge!(write_row(row, error: { code: GIVEN_UP, message: }))
        end
      end

      # Raises the error of a step that was given up, with its causes, which `rescue_from` matches.
      def raise_again(row)
        classes, message = row[:error][:message].split(": ", 2)
        park = Steps.misuse_error(row[:name], "it was given up, and its #{classes} (#{message}) " \
                                              "cannot be restored in full; use attempts instead")
        errors = classes.split(" from ").map { restore_error(_1, message, park) }
        errors.each_cons(2) { |error, cause| error.define_singleton_method(:cause) { cause } }
        raise errors.first
      end

      # The constructor may need anything, so it is skipped. The class's own methods park the job,
      # since without their data they could send the handler down another path.
      def restore_error(name, message, park)
        error = Object.const_get(name).allocate
        Exception.instance_method(:initialize).bind_call(error, message)
        error.define_singleton_method(:errno) { self.class::Errno } if error.is_a?(SystemCallError)
        own = (error.class.ancestors - Exception.ancestors).grep(Class)
        own.flat_map { _1.instance_methods(false) }.uniq.each do |method|
          next unless error.class.instance_method(method).source_location # Ruby itself calls it

          plain = Exception.instance_method(method) if Exception.method_defined?(method)
          error.define_singleton_method(method, plain || proc { raise park })
        end
        error.is_a?(Outcome) ? raise(park) : error
      rescue StandardError
        raise park
      end
    end
  end
end
