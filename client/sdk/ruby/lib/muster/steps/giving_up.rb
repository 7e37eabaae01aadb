# frozen_string_literal: true

module Muster
  class Steps
    # A handler that gets a step's error and begins another step has given up the first. Its row
    # then has the message "CLASS from CAUSE: MESSAGE", from which later runs restore the error.
    # @api private
    module GivingUp
      # Opens a step again if the handler, and not a later step, has answered its error by a retry.
      def reopen_for(snooze)
        close
        row = @tracker.received[snooze.cause] unless @tracker.received.key?(snooze)
        write_row(row, error: error_fields(snooze.cause)) if row && Steps.given_up?(row)
      end

      private

      # Only a `run` can be given up, so the error of another step ends the run again.
      def give_up_failed_steps
        @tracker.received.each do |error, row|
          next if error in Snooze | Hold

          is_run = (row in { type: "run" })
          give_up(row, error) if is_run && !Steps.given_up?(row)
          raise error unless is_run || error.is_a?(Outcome)
        end
      end

      def give_up(row, error)
        classes = Exceptions.with_causes(error).map(&:class).join(" from ")
        message = "#{classes}: #{error_fields(error)[:message]}"
        row.merge!(write_row(row, error: { code: GIVEN_UP, message: }))
      end

      # Raises the error of a step that was given up, with its causes, which `rescue_from` matches.
      def raise_again(row)
        classes, message = row[:error][:message].split(": ", 2)
        problem = "an earlier run abandoned this step after it raised #{classes} (#{message}), " \
                  "and that error cannot be fully restored for replay; " \
                  "use the step's attempts option instead"
        park = Steps.misuse_error(row[:name], problem)
        errors = classes.split(" from ").map { restore_error(_1, message, park) }
        errors.each_cons(2) { |error, cause| error.define_singleton_method(:cause) { cause } }
        raise errors.any?(Outcome) ? park : errors.first
      end

      # The constructor may need anything, so it is skipped.
      def restore_error(name, message, park)
        type = Object.const_get(name)
        raise park unless type.is_a?(Class) && type <= Exception

        error = type.allocate
        Exception.instance_method(:initialize).bind_call(error, message)
        error.define_singleton_method(:errno) { type::Errno } if type <= SystemCallError
        error.tap { disable_own_methods(_1, park) }
      rescue StandardError
        raise park
      end

      # Without their data, a class's own methods could send the handler down another path.
      def disable_own_methods(error, park)
        classes = (error.class.ancestors - Exception.ancestors).grep(Class)
        classes.flat_map { _1.instance_methods(false) }.uniq.each do |method|
          next unless error.class.instance_method(method).source_location # Ruby itself calls it

          plain = Exception.instance_method(method) if Exception.method_defined?(method)
          error.define_singleton_method(method, plain || proc { raise park })
        end
      end
    end
  end
end
