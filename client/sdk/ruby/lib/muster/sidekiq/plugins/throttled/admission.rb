# frozen_string_literal: true

require_relative "../../../log_limiter"

module Muster
  module Sidekiq
    module Plugins
      module Throttled
        # Lets a job start, or ends its run with an outcome that uses up no attempt.
        # @api private
        class Admission
          CONNECTION_ERRORS = %w[RedisClient::ConnectionError Redis::BaseConnectionError
                                 ConnectionPool::TimeoutError].freeze
          UNAVAILABLE = /\b(LOADING|READONLY|BUSY|MASTERDOWN|MISCONF|OOM) / # replies of Redis
          MIN_SNOOZE = 1 # seconds
          ERROR_DELAY = 2 # seconds

          @limiter = LogLimiter.new

          # Warns once in a while, since an error repeats for every job of its class.
          def self.warn(kind, text)
            @limiter.limit(kind) { ::Sidekiq.logger.warn("muster: #{text}") }
          end

          def initialize(run, throttle)
            @run = run
            @throttle = throttle
            @backoff = Backoff.new(run.kind)
          end

          def call
            return end_wait if acquire

            queue, delay = requeue_target
            move(queue, delay) unless queue == @run.queue
            raise snooze(delay) if delay

            raise requeue
          rescue StandardError => e
            report(e, "is waiting for Redis")
            raise Requeue.new(hold: ERROR_DELAY)
          end

          private

          # As on Redis, a job runs if its key_suffix, limit or observer raises.
          def acquire
            @throttle.acquire
          rescue StandardError => e
            raise if outage?(e)

            report(e, "will run without throttling")
            true
          end

          def requeue_target
            @throttle.requeue_target
          rescue StandardError => e
            report(e, "will stay in its current queue")
            [@run.queue, nil]
          end

          def outage?(error)
            class_names = error.class.ancestors.map(&:name)
            class_names.intersect?(CONNECTION_ERRORS) || UNAVAILABLE.match?(error.message.scrub)
          end

          def end_wait
            Cooldown.for(@run).reset
            @backoff.reset([@run.kind, @run.id])
          end

          def requeue
            return Requeue.new(hold: class_delay) unless @throttle.dynamic?
            return snooze if @run.group_key # it would stay ahead of its group's other keys

            Cooldown.for(@run).requeue(@run.id) { class_delay }
          end

          def class_delay
            delay = @backoff.next_delay(@run.kind)
            [delay, Throttled.config.cooldown_period].compact.min
          end

          def snooze(delay = 0)
            @run.log("throttled by sidekiq-throttled")
            backoff_delay = @backoff.next_delay(@run.id)
            Snooze.new([delay, backoff_delay, MIN_SNOOZE].max)
          end

          def move(queue, delay)
            payload = @throttle.payload.merge("queue" => queue)
            payload["at"] = Time.now.to_f + delay if delay

            Successor.check(@run, Muster.find(@run.id), payload)
            Successor.submit(@run, Envelope.build_submission(payload), "throttled; requeued")
            raise Discard
          rescue Error => e
            report(e, "cannot be moved to queue #{queue}")
          end

          def report(error, effect)
            cause = "#{error.message} (#{error.class})"
            Admission.warn(@run.kind, "sidekiq-throttled: #{@run.kind} #{effect}: #{cause}")
          end
        end
      end
    end
  end
end
