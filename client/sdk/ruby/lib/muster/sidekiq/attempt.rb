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
      CAPSULE_BY_QUEUE = {} # rubocop:disable Style/MutableConstant

      def initialize(run)
        @run = run
        capsule = CAPSULE_BY_QUEUE[run.queue] ||= find_capsule(run.queue)
        Thread.current[:sidekiq_capsule] = capsule
        @processor = Processor.for(capsule || Sidekiq.settings)
      end

      # Sidekiq drops what `perform` returns, so it is stored only where a batch may want it.
      def perform
        json = RawArguments.generate(build_payload, @run)
        Plugins::Throttled.admit(@run, json)

        error = @processor.call(@run, json)
        raise error || @run.stopped_error unless @processor.acknowledged?

        apply_decision(@processor.decision, json, error)
        @processor.result if @run.batch
      ensure
        @processor.reset
      end

      private

      def find_capsule(queue)
        capsules = Sidekiq.capsules
        serving = capsules.find do |capsule|
          capsule.queues.any? { |name| name.to_s == queue }
        end
        serving || capsules.first
      end

      def build_payload
        failures = @run.attempt - 1
        payload = Envelope.build_payload(@run, @run.envelope, failures) { class_options }
        find_class(payload["class"]) # raises if the class is not a Sidekiq job

        payload["created_at"] ||= Envelope.timestamp
        if failures.positive?
          payload["failed_at"] ||= Retry.saved_failed_at(@run) || payload["created_at"]
          payload["enqueued_at"] = Envelope.timestamp
        else
          payload["enqueued_at"] ||= Envelope.timestamp
        end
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
        return found if found.is_a?(ClassMethods)
        return found if !found && CONSTANT.match?(name)

        raise Park.new("#{name} is not a Sidekiq job; submit it to a queue that `sidekiq` does " \
                       "not process", code: "unknown_kind")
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
