# frozen_string_literal: true

module Muster
  module Sidekiq
    module Plugins
      module Throttled
        # Sends a job to the back of its queue, as the gem does on Redis. `hold` is for how many
        # seconds no job of the scope starts.
        # @api private
        class Requeue < Snooze
          MIN_HOLD = 0.001 # seconds

          def initialize(hold: nil, scope: :kind)
            super()
            if hold
              seconds = [hold, MIN_HOLD].max
              @answer = Hold.new(seconds, scope:).answer
            end
            @answer[:requeue] = true
          end
        end
      end
    end
  end
end
