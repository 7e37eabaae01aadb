# frozen_string_literal: true

module Muster
  class Steps
    # The rules on where a step may stand. A problem is a message for the developer, or nil.
    # @api private
    module Rules
      MAX_STEPS = 1000

      module_function

      # `active` has the rows of the steps in progress, by fiber.
      def nesting_problem(type, active)
        outer = active[Fiber.current]
        other = active.each_value.find { type != "run" || _1[:type] != "run" }
        if outer
          "steps cannot be nested; move this step out of step #{outer[:name]}"
        elsif other
          "cannot run concurrently with step #{other[:name]}; " \
            "sleep, wait and call steps must run on their own"
        elsif Muster.current_bulk || Muster.after_commit&.open_connections&.any?
          "cannot run inside a transaction or Muster.bulk, because a rollback would not undo the " \
            "step; move the transaction or Muster.bulk inside the step"
        end
      end

      # Whether the row can serve this type of step. An early signal is stored as a closed wait,
      # which also skips a sleep of that name.
      def row_fits_type?(row, type)
        row[:type] == type || (type == "sleep" && row[:type] == "wait" && row[:state] != "open")
      end

      def row_problem(row, type, used:, count:)
        if used.key?(row[:name])
          "duplicate step name; in a loop, include the index in the name"
        elsif !row_fits_type?(row, type)
          "the step type changed from #{row[:type]} to #{type}; rename the step"
        elsif count > MAX_STEPS
          "a job can have at most #{MAX_STEPS} steps; split the work across several jobs"
        end
      end
    end
  end
end
