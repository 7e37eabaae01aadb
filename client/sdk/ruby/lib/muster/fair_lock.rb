# frozen_string_literal: true

module Muster
  # A lock that threads get in the order in which they ask for it. Use it wherever jobs share a lock
  # that is held during I/O. A thread that takes a Mutex in a loop lets the others run only during
  # that I/O, so on Ruby 3.3 and later they always find the Mutex taken.
  #
  # Each thread holds a Mutex of its own, for which the next one waits. Ruby releases those after an
  # exception, a kill or a fork, so there is no queue to clean up.
  # @api private
  class FairLock
    def initialize
      @last_turn = Mutex.new
      @queue_lock = Mutex.new
      @lock = Mutex.new # a thread that stops waiting ends its turn before the one ahead is done
    end

    def synchronize(&block)
      turn = Mutex.new
      turn.synchronize do
        turn_ahead = enqueue(turn)
        turn_ahead.synchronize { @lock.synchronize(&block) }
      end
    end

    private

    def enqueue(turn)
      @queue_lock.synchronize do
        turn_ahead = @last_turn
        @last_turn = turn
        turn_ahead
      end
    end
  end
end
