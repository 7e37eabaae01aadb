# frozen_string_literal: true

require_relative "processor"

module Muster
  module Sidekiq
    # One run of a Sidekiq job. What Sidekiq decides after an error becomes the worker's answer.
    class Attempt
      CONSTANT = /\A(::)?[A-Z]\w*(::[A-Z]\w*)*\z/

      # The names of the classes that are known to be jobs.
      def self.known = @known ||= {}

      def initialize(run)
        @run = run
        capsules = Sidekiq.capsules
        capsule = capsules.find { |one| one.queues.any? { _1.to_s == run.queue } } || capsules.first
        Thread.current[:sidekiq_capsule] = capsule
        @processor = Processor.new(run, capsule || Sidekiq.settings)
      end

      # Sidekiq drops what `perform` returns, so it is stored only where a batch may want it.
      def perform
        error = process(build_payload)
        unless @processor.acknowledged?
          raise error || Stopped.new("the job was stopped: #{@run.stop_reason}")
        end

        apply_decision(@processor.decision, error)
        @processor.result if @run.batch
      end

      private

      def build_payload
        payload = Envelope.build_payload(@run, @run.attempt - 1) { options_of_class }
        Attempt.known[payload["class"]] || find_class(payload["class"])
        now = Envelope.timestamp
        payload["created_at"] ||= now
        payload["enqueued_at"] ||= now
        return payload if @run.attempt == 1

        saved = @run.checkpoint["sidekiq"] if @run.checkpoint.is_a?(Hash)
        { "failed_at" => payload["enqueued_at"], **saved.to_h, **payload, "enqueued_at" => now }
      end

      def options_of_class
        options = find_class(@run.kind)&.get_sidekiq_options || { "retry" => true }
        options.except("muster", "pool", "client_class")
      end

      # Sidekiq would instantiate any class that a submit names. One that cannot be loaded is left
      # to Sidekiq, which retries the job, since the next deploy may bring it.
      def find_class(name)
        found = CONSTANT.match?(name) && Sidekiq.settings[:reloader].call { load_constant(name) }
        return if found.nil?
        return found.tap { Attempt.known[name] = true } if found.respond_to?(:get_sidekiq_options)

        raise Park.new("#{name} is not a Sidekiq job; give it a queue that `sidekiq` does not " \
                       "serve", code: "unknown_kind")
      end

      def load_constant(name)
        Object.const_get(name)
      rescue StandardError, ScriptError
        nil
      end

      # Returns the job's error, or nil. A job raises Skip when it has pushed itself again.
      def process(payload)
        @processor.call(payload)
        nil
      rescue ::Sidekiq::JobRetry::Skip, ::Sidekiq::Shutdown
        nil
      rescue Exception => e # rubocop:disable Lint/RescueException
        e
      end

      def apply_decision(decision, error)
        return raise(decision) if decision.is_a?(Outcome)
        return @run.check_stop! unless error || decision.nil? # it was stopped while it failed

        case decision
        when Hash then retry_job(decision, error)
        when :dead then @run.fail_with(error, :park)
        else @run.fail_with(error, :discard) if error
        end
      end

      def retry_job(payload, error)
        continue_as_new_job(payload, error) if payload["queue"] != @run.queue || @run.last_attempt?
        # This is saved only once, since each new checkpoint resets muster's count of failures.
        if payload["retry_for"] && @run.attempt == 1 && !@run.resumable?
          @run.save_checkpoint({ "sidekiq" => payload.slice("failed_at") })
        end
        delay = [payload["at"] - Time.now.to_f, 0.001].max
        @run.fail_with(error, :error, retry_after: Options.to_ms_text(delay, "the delay"))
      end

      # A job can neither change its queue, for retry_queue, nor get more attempts, for a
      # max_retries that only the server knows. If a new job would lose something, this one stays.
      def continue_as_new_job(payload, error)
        raise Error, "it has a batch, a group, steps or a checkpoint" if tied_to_this_job?

        outcome, = Muster.submit_all([Envelope.build_submission(payload.except("enqueued_at"))])
        raise outcome if outcome.is_a?(SubmitError)

        @run.log("#{error.class}: #{payload["error_message"]}\nthe retry is job #{outcome.id}")
        raise Discard
      rescue Error => e
        @run.log("the retry cannot become a new job in the queue #{payload["queue"]}: #{e.message}")
      end

      def tied_to_this_job? = @run.batch || @run.group_key || @run.resumable?
    end
  end
end
