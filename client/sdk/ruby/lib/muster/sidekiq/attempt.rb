# frozen_string_literal: true

require_relative "raw_arguments"
require_relative "processor"
require_relative "retry"

module Muster
  module Sidekiq
    # One run of a Sidekiq job. What Sidekiq decides after an error becomes the worker's answer.
    # @api private
    class Attempt
      CONSTANT = /\A(::)?[A-Z]\w*(::[A-Z]\w*)*\z/

      def initialize(run)
        @run = run
        capsules = Sidekiq.capsules
        capsule = capsules.find { |one| one.queues.any? { _1.to_s == run.queue } } || capsules.first
        Thread.current[:sidekiq_capsule] = capsule
        @processor = Processor.new(run, capsule || Sidekiq.settings)
      end

      # Sidekiq drops what `perform` returns, so it is stored only where a batch may want it.
      def perform
        json = RawArguments.generate(build_payload, @run)
        Plugins::Throttled.admit(@run, json)
        error = @processor.call(json)
        unless @processor.acknowledged?
          raise error || Stopped.new("the job was stopped: #{@run.stop_reason}")
        end

        apply_decision(@processor.decision, json, error)
        @processor.result if @run.batch
      end

      private

      def build_payload
        payload = Envelope.build_payload(@run, @run.envelope, @run.attempt - 1) { class_options }
        find_class(payload["class"])
        is_retry = @run.attempt > 1
        payload["created_at"] ||= Envelope.timestamp
        payload["failed_at"] ||= Retry.saved_failed_at(@run) || payload["created_at"] if is_retry
        payload["enqueued_at"] = Envelope.timestamp if is_retry || !payload["enqueued_at"]
        payload
      end

      def class_options
        options = find_class(@run.kind)&.get_sidekiq_options || { "retry" => true }
        options.except("muster", "pool", "client_class")
      end

      # Sidekiq would instantiate any class that a submit names. One that cannot be loaded is left
      # to Sidekiq, which retries the job, since the next deploy may bring it.
      def find_class(name)
        found = Classes.find(name)
        return found if found ? found.is_a?(ClassMethods) : CONSTANT.match?(name)

        raise Park.new("#{name} is not a Sidekiq job; give it a queue that `sidekiq` does not " \
                       "serve", code: "unknown_kind")
      end

      def apply_decision(decision, json, error)
        raise decision if decision.is_a?(Outcome)
        return @run.check_stop! if decision && !error # a stop came while Sidekiq handled an error

        case decision
        in { retry: payload } then Retry.new(@run, json, payload).schedule(error)
        in { dead: payload } then Retry.new(@run, json, payload).park(error)
        in nil then @run.fail_with(error, :discard) if error
        end
      end
    end
  end
end
