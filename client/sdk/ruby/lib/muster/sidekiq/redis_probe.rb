# frozen_string_literal: true

module Muster
  module Sidekiq
    # Finds out whether the application has a working Redis. Jobs do not need one, so a Redis that
    # hangs is given half a second once, and then only a single turn until it answers again.
    # @api private
    module RedisProbe
      # The wait has many short turns, since busy threads can keep the probe from running at all
      # during a single long one.
      TURNS = 50
      TURN = 0.01 # seconds

      class << self
        def reachable?
          @probe = Thread.new { ping } unless @probe&.alive?
          probe = @probe

          turns = @hanging ? 1 : TURNS
          finished = turns.times.any? { probe.join(TURN) }
          return probe.value if finished

          @hanging = true
          false
        end

        private

        def ping
          ::Sidekiq.redis(&:ping)
          @hanging = false
          true
        rescue StandardError
          false
        end
      end
    end
  end
end
