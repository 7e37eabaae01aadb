# frozen_string_literal: true

require "set"

module Muster
  module Sidekiq
    module Plugins
      module Throttled
        # Paces the checks of a class whose limits depend on a job's arguments. The next job may be
        # free to start, so the class is only put on hold after a streak of throttled jobs. As in
        # the gem, each process counts for itself.
        # @api private
        class Cooldown
          QUEUE_SHARE = 0.05 # of a hold's length
          STALLED_SHARE = 0.1 # of the threshold, until a job starts; this keeps a long wait cheap
          LOCK = Mutex.new

          @all = {}

          def self.for(run)
            key = [run.queue, run.kind]
            LOCK.synchronize { @all[key] ||= new }
          end

          def initialize
            @lock = Mutex.new
            @streak = Set.new
          end

          def reset
            @lock.synchronize do
              @streak.clear
              @stalled = false
            end
          end

          # Returns the outcome for a throttled job. The block returns the length of a hold.
          def requeue(id)
            return Requeue.new unless Throttled.config.cooldown_period

            @lock.synchronize do
              next end_hold if @hold&.over?
              next Requeue.new if @hold # the job was handed out before the hold

              # If a job comes round again, the whole queue has been checked.
              first_check = @streak.add?(id)
              next Requeue.new if first_check && @streak.size < threshold

              start_hold(yield)
            end
          end

          private

          def threshold
            share = @stalled ? STALLED_SHARE : 1
            Throttled.config.cooldown_threshold * share
          end

          def start_hold(seconds)
            @streak.clear
            @stalled = true
            @hold = HTTP::Deadline.new(seconds)
            Requeue.new(hold: seconds)
          end

          # The hold has stopped the class in all queues. This queue now yields for a moment, or
          # under a strict order the class's jobs in later queues would never get their turn.
          def end_hold
            seconds = @hold.seconds * QUEUE_SHARE unless Muster.config.queues.one?
            @hold = nil
            Requeue.new(hold: seconds, scope: :queue)
          end
        end
      end
    end
  end
end
