# frozen_string_literal: true

module Muster
  class Steps
    # What one run knows of its steps: the stored rows, the steps in progress, and the exception
    # with which the run has to end.
    # @api private
    class Tracker
      TURN = 0.05 # seconds in which another thread may begin its next step
      PATIENCE = 1 # seconds without a step, after which a thread counts as idle, as in a pool
      JUMPED = "the step's block exited through `return`, `break`, " \
               "`throw` or an enclosing Timeout; use `next` to leave a step early"

      def initialize(run)
        @run = run
        @lock = Mutex.new
        @idle = ConditionVariable.new
        @order = Order.new(@lock) { @ending || @closed }
        @used = {}
        @active = {} # the rows of the steps in progress, by fiber
        @held = [] # the names of the steps whose StepError is held back
        @received = {}.compare_by_identity
        @threads = {} # those that have been in a step, except for the handler's
      end

      def row(name) = @rows[StepName.check(name)]
      def key(name) = "#{[@run.id, *@rows.dig(KEYS_ROW, :result)].join(".")}/#{name}"
      # The rows of the steps whose errors have reached the handler, by those errors.
      def received = @lock.synchronize { @received.dup }
      def track_write(&write) = @order.track_write(&write)

      # Yields the step's row, and returns it. Raises Halt instead if the run has to end:
      # because the block has raised, or another step has.
      def track_step(name, type)
        row = @lock.synchronize { begin_step(name, type) || halt(name, @ending) }
        @lock.synchronize { await_given_up_steps(row) } if row[:state] == "open"
        yield row unless @ending
        @lock.synchronize { await_turn(row) unless @ending }
        log_if_late(row[:name])
        returned = true
        row
      rescue Exception => e # rubocop:disable Lint/RescueException
        raise unless row
      ensure
        @lock.synchronize { end_step(row, returned ? nil : e || error_for_jump(row)) } if row
      end

      # Returns once no step runs, so that the handler may compensate. Several return in the order
      # of their names, which is the same in each run.
      def hold_back_error(name)
        @lock.synchronize do
          @held << name
          nil until @ending || (quiet_for_a_turn? && @held.min == name)
          halt(name, @ending) if @ending
        ensure
          @failed_in_thread = true unless Muster.current_run
          @held.delete(name)
          @idle.broadcast
        end
      end

      # Waits for the steps in other threads, and raises the exception with which the run has to
      # end, if any. An error is raised only once, since `retry_on` may handle it.
      def join_and_raise_ending
        @lock.synchronize do
          @idle.wait(@lock) until @active.empty? && @held.empty?
          ending = @ending or return
          await_other_threads unless ending.is_a?(Pause) || @closed # their next step halts them
          @received[ending] = @ending_row
          @ending = @ending_row = nil unless ending.is_a?(Pause)
          raise ending, cause: ending.cause
        end
      end

      # As `join_and_raise_ending`, but no step may begin from now on.
      def close
        @closed = true
        join_and_raise_ending
      end

      private

      def halt(name, cause)
        raise(Halt, "the run was halted at step #{Values.to_utf8(name)}", cause:)
      end

      def thread_killed? = Thread.current.status == "aborting"

      # A step that only awaits its turn is no longer active, so it does not overlap a wait.
      def await_turn(row)
        @idle.broadcast if @active.delete(Fiber.current)
        @order.await_turn(row[:name], others_are_running: @active.any?)
      end

      def log_if_late(name)
        @run.log("step #{name}: #{Order::TOO_LATE}") if @order.first_late == name
      end

      def quiet_for_a_turn?
        @idle.wait(@lock) until @active.empty?
        @order.await_quiet
        return false if @active.any?

        before = [@used.size, @held.size]
        @lock.sleep(@threads.any? ? TURN : 0)
        before == [@used.size, @held.size] && !@order.busy?
      end

      # The handler may have got one thread's error without joining the other threads.
      def await_other_threads
        quiet = 0
        quiet = quiet_for_a_turn? ? quiet + TURN : 0 while quiet < PATIENCE && other_threads?
        @failed_in_thread = false
      end

      def other_threads?
        others = @threads.keys + Thread.current.group.list - [Thread.current]
        @threads.any? && others.any?(&:alive?)
      end

      def may_compensate?(row)
        is_replay = row[:type] == "run" && row[:state] != "open"
        @failed_in_thread && Muster.current_run && !is_replay && !@active[Fiber.current]
      end

      # A step that was given up halts its siblings in each run, so they let it go first. The wait
      # is limited, since a deploy may have removed that step.
      def await_given_up_steps(row)
        ahead = (@given_up ||= @rows.values.select { Steps.given_up?(_1) }) - @received.values
        return if ahead.empty?
        return @order.await_quiet if ahead.include?(row) # stored steps return before it halts them

        @lock.sleep(TURN) until @ending || (@patience ||= HTTP::Deadline.new(PATIENCE)).over?
      end

      # A replay could not repeat a jump out of a step. A killed thread only gives up its step.
      def error_for_jump(row)
        return Steps.misuse_error(row[:name], JUMPED) unless thread_killed?

        @received[Halt.new("its thread was killed")] = row if row[:state] == "open"
        nil
      end

      # Returns the step's row, or nil if it must not begin.
      def begin_step(name, type)
        if @closed
          warn "muster: job #{@run.id}: step #{name} was skipped because the run had already ended"
        end
        return if @closed || @ending

        name = Steps.park_if_refused(name) { StepName.check(name) }
        @rows ||= load_rows
        @order.begin_step
        row = @rows[name] ||= { name:, type:, state: "open", tries: 0 }
        @threads[Thread.current] = true unless Muster.current_run
        await_other_threads if may_compensate?(row)
        problem = Rules.nesting_problem(type, @active) ||
                  Rules.row_problem(row, type, used: @used, count: @rows.size)
        raise Steps.misuse_error(name, problem) if problem

        @active[Fiber.current] = row
        @used[name] = row
      rescue Exception => e # rubocop:disable Lint/RescueException
        @ending ||= e
        nil
      end

      def load_rows
        rows = Muster.backend.read_step_rows(@run)
        @order.load(rows)
        rows.to_h { [_1[:name], _1] }
      end

      def end_step(row, error)
        @order.end_turn(row[:name])
        @ending_row = row if error && !@ending
        @ending ||= error
        @idle.broadcast if @active.delete(Fiber.current)
        halt(row[:name], @ending) if @ending && !thread_killed?
      end
    end
  end
end
