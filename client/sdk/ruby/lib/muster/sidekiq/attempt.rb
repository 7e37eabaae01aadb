# frozen_string_literal: true

require_relative "raw_arguments"
require_relative "processor"

module Muster
  module Sidekiq
    # One run of a Sidekiq job. What Sidekiq decides after an error becomes the worker's answer.
    class Attempt
      CONSTANT = /\A(::)?[A-Z]\w*(::[A-Z]\w*)*\z/
      FAILED_AT = "sidekiq_failed_at" # the key of a checkpoint

      def initialize(run)
        @run = run
        capsules = Sidekiq.capsules
        capsule = capsules.find { |one| one.queues.any? { _1.to_s == run.queue } } || capsules.first
        Thread.current[:sidekiq_capsule] = capsule
        @processor = Processor.new(run, capsule || Sidekiq.settings)
      end

      # Sidekiq drops what `perform` returns, so it is stored only where a batch may want it.
      def perform
        error = @processor.call(RawArguments.generate(build_payload, @run))
        unless @processor.acknowledged?
          raise error || Stopped.new("the job was stopped: #{@run.stop_reason}")
        end

        apply_decision(@processor.decision, error)
        @processor.result if @run.batch
      end

      private

      def build_payload
        payload = Envelope.build_payload(@run, @run.envelope, @run.attempt - 1) { class_options }
        find_class(payload["class"])
        is_retry = @run.attempt > 1
        payload["created_at"] ||= Envelope.timestamp
        payload["failed_at"] ||= saved_failed_at || payload["created_at"] if is_retry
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

      def apply_decision(decision, error)
        raise decision if decision.is_a?(Outcome)
        return @run.check_stop! if decision && !error # a stop came while Sidekiq handled an error

        case decision
        when Hash then retry_job(decision, error)
        when :dead then @run.fail_with(error, :park)
        else @run.fail_with(error, :discard) if error
        end
      end

      def retry_job(payload, error)
        has_more_retries = @run.last_attempt? && Job.from_sidekiq?(@run.envelope)
        needs_new_job = payload["queue"] != @run.queue || has_more_retries
        raise Discard if needs_new_job && continue_as_new_job(payload.except("enqueued_at"))

        # This is saved only once, since each new checkpoint resets muster's count of failures.
        if payload["retry_for"] && !@run.last_checkpoint
          @run.save_checkpoint({ FAILED_AT => payload["failed_at"] })
        end
        delay = [payload["at"] - Time.now.to_f, 0.001].max
        @run.fail_with(error, :error, retry_after: Options.to_ms_text(delay, "the delay"))
      end

      # A job can neither change its queue, for retry_queue, nor get more attempts, for a
      # max_retries that only the server knows. Returns whether a new job has taken over.
      def continue_as_new_job(payload)
        check_replaceable(payload)
        job = Envelope.build_submission(payload, idempotency_key: "#{@run.id}/retry")
        stored = Muster.submit(job.kind, job.args, **job.options)
        @run.log("#{payload["error_class"]}: #{payload["error_message"]}; retried as #{stored.id}")
        true
      rescue Error => e
        @run.log("the retry cannot become a new job in the queue #{payload["queue"]}: #{e.message}")
        e.code == "key_conflict" # a run that was lost has submitted it
      end

      def check_replaceable(payload)
        has_progress = (@run.last_checkpoint && !saved_failed_at) || Muster.find(@run.id).steps.any?
        handles_cancel = payload.dig("muster", "handle_cancelled")
        return unless has_progress || handles_cancel || @run.batch || @run.group_key

        raise Error, "it has a batch, a group, steps, a checkpoint or handle_cancelled"
      end

      def saved_failed_at = @run.last_checkpoint.then { _1[FAILED_AT] if _1.is_a?(Hash) }
    end
  end
end
