# frozen_string_literal: true

module Muster
  module Sidekiq
    module Plugins
      module Throttled
        # Decides when a throttle is checked again. The delay grows for as long as no job is let
        # through, so short jobs follow each other closely, and a long wait costs little.
        #
        # A waiter is a class or a snoozed job. The time at which it began to wait is kept in
        # Redis, since any worker may end the wait.
        # @api private
        class Backoff
          # The bounds grow with the number of waiters, which limits the checks per second.
          MIN_DELAY_PER_WAITER = 0.004 # seconds
          MAX_DELAY_PER_WAITER = 0.05 # seconds
          SHARE_OF_WAIT = (0.5..1.0) # random, so that waiters do not all return at once
          FORGET_AFTER = 3600 # seconds; deleted jobs never end their wait

          def initialize(kind)
            @key = "muster:throttled:#{kind}"
          end

          def next_delay(waiter)
            ::Sidekiq.redis do |redis|
              now = Time.now.to_f
              since = redis.zscore(@key, waiter) || add(redis, waiter, now)
              waited = now - since.to_f

              waiter_count = redis.zcard(@key)
              waited.clamp(bounds(waiter_count)) * rand(SHARE_OF_WAIT)
            end
          end

          def reset(waiters)
            ::Sidekiq.redis { |redis| redis.zrem(@key, waiters) }
          end

          private

          def bounds(waiter_count)
            count = [waiter_count, 1].max
            shortest = count * MIN_DELAY_PER_WAITER
            longest = [count * MAX_DELAY_PER_WAITER, Throttled.config.cooldown_period].compact.max
            shortest..longest
          end

          def add(redis, waiter, now)
            redis.zremrangebyscore(@key, 0, now - FORGET_AFTER)
            redis.zadd(@key, now, waiter)
            redis.expire(@key, FORGET_AFTER)
            now
          end
        end
      end
    end
  end
end
