# frozen_string_literal: true

module Muster
  class Steps
    # Makes `run` steps return in the same order in every run: by their stored end, then by number.
    # TypeScript's steps/order.ts and Python's _steps/order.py work alike.
    # See docs/reference/steps.md.
    #
    # Except for `track_write`, the caller must hold the lock, which is released during a wait.
    # @api private
    class Order
      TICK = 0.002 # seconds; long enough for the broker's clock to show another millisecond
      PATIENCE = 500 # ticks to wait for a stored step that the handler has not reached
      HEAD_START = 5 # ticks in which a thread can use its step's value before the next step returns
      TOO_LATE = "this step was reached too late during replay, " \
                 "so steps may return in a different order than in earlier runs; " \
                 "if this is not due to a code change, move slow work and locking inside steps"

      # A step that has ended, and has not yet returned in this run. `returned` is a
      # ConditionVariable once the handler has reached the step.
      class Turn
        attr_reader :row, :key, :is_new
        attr_accessor :returned

        def initialize(row, is_new: false)
          @row = row
          @is_new = is_new # it has ended in this run
          @key = [row[:ended_at], row[:origin].rpartition(".").last.to_i]
        end

        def overlaps?(earlier) = earlier && row[:started_at] < earlier.row[:ended_at]
      end

      # The name of the first step that was skipped, and then reached. Reading it needs no lock.
      attr_reader :first_late

      def initialize(lock, &run_over)
        @lock = lock
        @run_over = run_over
        @patience = PATIENCE
        @turns = {}
        @writes = []
        @queue = []
        @skipped = [] # not reached in time, perhaps because the handler's code has changed
        @receiver = nil # the thread and fiber that got the last value, until their next step
      end

      # Whether the next step is about to return, or was running at this point of an earlier run.
      def busy? = @queue.any? && (@queue.first.returned || @queue.first.overlaps?(@last_returned))

      def load(rows)
        enqueue(rows.select { takes_turn?(_1) }.map { Turn.new(_1) })
      end

      def begin_step
        @receiver = nil if @receiver&.last == Fiber.current
      end

      # Returns the row that the block has written, and gives the step a turn if it has ended.
      def track_write(&write)
        @lock.synchronize { @writes << write }
        row = yield
      ensure
        @lock.synchronize do
          @writes.delete(write)
          has_ended = row && takes_turn?(row) && !@turns.key?(row[:name])
          enqueue([Turn.new(row, is_new: true)]) if has_ended
        end
      end

      # Waits until the step may return, after which the caller must call `end_turn`.
      def await_turn(name, others_are_running:)
        turn = @turns[name] or return
        turn.returned = ConditionVariable.new
        if @skipped.include?(turn) # if one comes after all, so may the others
          enqueue(@skipped.slice!(0..))
          @first_late ||= name
        end
        await_rival_writes(turn) if turn.is_new && others_are_running
        await_earlier_steps(turn)
        HEAD_START.times { @lock.sleep(TICK) if @receiver&.all?(&:alive?) } if @receiver
      end

      def end_turn(name)
        turn = @turns.delete(name) or return
        @queue.first == turn ? @queue.shift : [@queue, @skipped].each { _1.delete(turn) }
        @last_returned = turn
        @receiver = [Thread.current, Fiber.current]
        turn.returned&.broadcast
      end

      def await_quiet
        await_next_or_skip while busy?
      end

      private

      def takes_turn?(row) = row[:type] == "run" && row[:state] != "open" && row[:name] != KEYS_ROW

      def enqueue(turns)
        turns.each { @turns[_1.row[:name]] = _1 }
        @queue.concat(turns).sort_by!(&:key)
      end

      def await_rival_writes(turn)
        @lock.sleep(TICK) # any write that begins after this gets a later time
        writes = @writes.dup
        await_earlier_steps(turn) # so that only one step polls
        @lock.sleep(TICK) while @writes.intersect?(writes)
      end

      def await_earlier_steps(turn)
        until @queue.first == turn
          reached = @queue.take(@queue.index(turn)).reverse_each.find(&:returned)
          reached ? reached.returned.wait(@lock) : await_next_or_skip
        end
      end

      # Waits for the handler to reach the next step. Each wait in vain halves the following one.
      def await_next_or_skip
        turn = @queue.first
        is_missing = -> { @queue.first == turn && !turn.returned }
        @patience.times do
          @lock.sleep(TICK)
          break if !is_missing.call || @run_over.call
        end
        return unless is_missing.call

        @patience = (@patience / 2.0).ceil
        @skipped << @queue.shift until @queue.empty? || @queue.first.returned
      end
    end
  end
end
