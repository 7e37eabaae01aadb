# frozen_string_literal: true

require "sidekiq/capsule" if Muster::Sidekiq::MAJOR >= 7
require "sidekiq/processor"

module Muster
  module Sidekiq
    # Sidekiq's rules for retries. What they would write to Redis is kept as their decision.
    # @api private
    class Retrier < ::Sidekiq::JobRetry
      version_specific = BEFORE_6_5 ? %i[attempt_retry delay_for] : %i[redis]
      Checks.check_methods(superclass, :local, :send_to_morgue, *version_specific)

      # { retry: PAYLOAD }, with its time; { dead: PAYLOAD }; an Outcome of the job's own; or nil.
      attr_accessor :decision

      # This surrounds the middleware. Park, Snooze and waiting steps are not errors to retry.
      def local(*)
        super do
          yield
        rescue Outcome => e
          @decision = e
        end
      end

      # This object stands in for the connection to Redis.
      def redis = yield(self)

      def zadd(_set, time, json)
        payload = JSON.parse(json).merge("at" => time.to_f)
        @decision = { retry: payload }
      end

      private

      def send_to_morgue(payload)
        @decision = { dead: Envelope.round_trip(payload) }
      end

      if BEFORE_6_5 # it asks for the delay, and then writes through Sidekiq.redis
        def delay_for(*) = throw(:delay, super)

        def attempt_retry(_instance, payload, *)
          delay = catch(:delay) { return super }
          zadd("retry", Time.now + delay, ::Sidekiq.dump_json(payload))
        end
      end
    end

    # Sidekiq's processor, without a thread of its own. It is also the current job's unit of
    # work, which a fetch from Redis would return.
    # @api private
    class Processor < ::Sidekiq::Processor
      Checks.check_methods(superclass, :process, :execute_job, :handle_exception)

      attr_reader :result

      # As in Sidekiq, a server's thread keeps its processor. In tests, jobs may run within jobs.
      def self.for(capsule)
        return new(capsule) unless Sidekiq.server?

        processors = Thread.current[:muster_processors] ||= {}.compare_by_identity
        processors[capsule] ||= new(capsule)
      end

      def initialize(capsule)
        if BEFORE_6_5
          super(nil, capsule)
        else
          super(capsule)
        end
        @retrier = Retrier.new(capsule)
      end

      # Returns the error that Sidekiq has reported, or nil. What it raises may be a later stop.
      def call(run, json)
        @run = run
        @job = json
        @run.raising_on_stop { process(self) }
        nil
      rescue Exception # rubocop:disable Lint/RescueException
        @error
      end

      def reset
        @run = @job = @result = @error = @acknowledged = @retrier.decision = nil
      end

      def handle_exception(error, *)
        @error = error
        super
      end

      def decision = @retrier.decision
      def stopping? = @run&.draining?
      def queue_name = @run.queue
      def acknowledged? = @acknowledged

      def acknowledge
        @acknowledged = true
      end

      private

      # Middleware and retries must see a step's own error, instead of Halt.
      def execute_job(*)
        @result = super
      ensure
        @run.raise_ending
      end
    end
  end
end
