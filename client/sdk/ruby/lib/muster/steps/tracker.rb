# frozen_string_literal: true

module Muster
  class Steps
    # What one run knows of its steps: the stored rows, the steps in progress, and the exception
    # with which the run has to end. It enforces the rules on where a step may stand.
    class Tracker
      MAX_STEPS = 1000

      def initialize(run)
        @run = run
        @lock = Mutex.new
        @idle = ConditionVariable.new
        @used = {}
        @active = {} # the rows of the steps in progress, by fiber
      end

      # Yields the step's row, and returns the block's value. Raises Halt instead if the run has to
      # end: because the block has raised, or another step has.
      def track_step(name, type)
        begin
          row = @lock.synchronize { begin_step(name, type) }
          value = yield row if row
        rescue Exception => e # rubocop:disable Lint/RescueException
          @lock.synchronize { @ending ||= e }
        ensure
          ending = @lock.synchronize { end_step(row) }
        end
        return value if row && !ending

        raise Halt, "the run ends at step #{Values.to_utf8(name)}", cause: ending
      end

      # Waits for the steps in other threads, and raises the exception with which the run has to
      # end, if any. An error is raised only once, since `retry_on` may handle it.
      def join_and_raise_ending
        @lock.synchronize do
          @idle.wait(@lock) until @active.empty?
          ending = @ending or return
          @ending = nil unless ending.is_a?(Pause)
          raise ending, cause: ending.cause
        end
      end

      # As `join_and_raise_ending`, but no step may begin from now on.
      def close
        @closed = true
        join_and_raise_ending
      end

      private

      # Returns the step's row, or nil if it must not begin.
      def begin_step(name, type)
        warn "muster: job #{@run.id}: step #{name} was skipped: the run has ended" if @closed
        return if @closed || @ending

        name = check_name(name)
        @rows ||= Muster.backend.read_step_rows(@run).to_h { [_1[:name], _1] }
        row = @rows[name] ||= { name:, type:, state: "open", tries: 0 }
        problem = nesting_problem(type) || row_problem(row, type)
        raise Steps.misuse_error(name, problem) if problem

        @active[Fiber.current] = row
        @used[name] = row
      end

      def end_step(row)
        @idle.broadcast if row && @active.delete(Fiber.current)
        @ending
      end

      def check_name(name)
        Steps.to_name(name)
      rescue Error => e
        raise Steps.misuse_error(name, e.message)
      end

      def nesting_problem(type)
        outer = @active[Fiber.current]
        other = @active.each_value.find { type != "run" || _1[:type] != "run" }
        if outer then "it is inside of step #{outer[:name]}; move it out of that block"
        elsif other then "it overlaps step #{other[:name]}; only run may overlap run"
        elsif Muster.current_bulk || Muster.after_commit&.open_connections&.any?
          "it is in a transaction or a Muster.bulk, which could undo its work but not the step; " \
            "move that into the step's block"
        end
      end

      # Whether the row can serve this type of step. An early signal is stored as a closed wait,
      # which also skips a sleep of that name.
      def row_fits_type?(row, type)
        row[:type] == type || (type == "sleep" && row[:type] == "wait" && row[:state] != "open")
      end

      def row_problem(row, type)
        if @used.key?(row[:name]) then "the name is used twice; in a loop, number the names"
        elsif !row_fits_type?(row, type)
          "it was stored as #{row[:type]}, not as #{type}; rename it"
        elsif @rows.size > MAX_STEPS then "a job may have #{MAX_STEPS} steps; split the job"
        end
      end
    end
  end
end
