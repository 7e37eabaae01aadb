# frozen_string_literal: true

require_relative "successor"

module Muster
  module Sidekiq
    # Stores a failed job as Sidekiq's retry code has left it. muster retries a job exactly as it
    # was submitted, so a new job takes over if the queue or the arguments have changed.
    # @api private
    class Retry
      FAILED_AT = "sidekiq_failed_at" # the key of a checkpoint
      # Sidekiq sets these keys at each failure. Other changes come from the application.
      OWN_KEYS = %w[at queue failed_at retried_at discarded_at error_class error_message
                    error_backtrace].freeze

      def self.saved_failed_at(run)
        checkpoint = run.last_checkpoint
        checkpoint[FAILED_AT] if checkpoint.is_a?(Hash)
      end

      # `json` is the job that has run, and `payload` is what Sidekiq would write to Redis.
      def initialize(run, json, payload)
        @run = run
        @payload = payload
        @changed = changed_keys(unchanged_payload(json))
      end

      def schedule(error)
        if needs_other_options? || @changed.any?
          replaced = continue_as_new_job
          end_as_replaced(error) if replaced
        end

        # This is saved only once, since each new checkpoint resets muster's count of failures.
        if @payload["retry_for"] && !@run.last_checkpoint
          @run.save_checkpoint({ FAILED_AT => @payload["failed_at"] })
        end

        delay = [@payload["at"] - Time.now.to_f, 0.001].max
        @run.fail_with(error, :error, retry_after: Options.to_ms_text(delay, "the delay"))
      end

      def park(error)
        report("the job was parked; changes to its #{changes} were not saved") if @changed.any?
        @run.fail_with(error, :park)
      end

      private

      def from_sidekiq? = Job.from_sidekiq?(@run.envelope)
      def changes = @changed.join(", ")

      def changed_keys(unchanged)
        keys = (unchanged.keys | @payload.keys) - OWN_KEYS
        keys.reject { |key| unchanged[key].eql?(@payload[key]) }
      end

      # What Sidekiq would store if the application changed nothing, apart from OWN_KEYS.
      def unchanged_payload(json)
        job = Envelope.round_trip(::Sidekiq.load_json(json))
        job["retry"] ||= @payload["retry"] # the option of the class
        job.merge("retry_count" => Payload.retry_count(job) + 1)
      end

      # Another queue for retry_queue, or more attempts for a max_retries that only the server
      # knows.
      def needs_other_options?
        @payload["queue"] != @run.queue || (@run.last_attempt? && from_sidekiq?)
      end

      # Returns whether a new job has taken over.
      def continue_as_new_job
        check_replaceable

        submission = Envelope.build_retry(@payload.except("enqueued_at"))
        reason = "#{@payload["error_class"]}: #{@payload["error_message"]}; retried"
        Successor.submit(@run, submission, reason)
        true
      rescue Error => e
        loss = " (changes to its #{changes} will be lost)" if @changed.any?
        report("cannot submit the retry as a new job in queue #{@payload["queue"]}#{loss}: " \
               "#{e.message}")
        false
      end

      # The failure counts in the statistics. After a stop, though, it would make the job run again.
      def end_as_replaced(error)
        raise Discard if @run.stop_reason

        @run.fail_with(error, :discard, handled: true)
      end

      def check_replaceable
        job = Muster.find(@run.id)
        Successor.check(@run, job, @payload)
        return if needs_other_options?

        raise Error, "the job would lose its unique_key" if job.unique_key
        raise Error, "the job was not pushed through Sidekiq" unless from_sidekiq?
      end

      def report(text)
        @run.log_after_backtrace(text)
        ::Sidekiq.logger.warn("muster: #{@run.kind} #{@payload["jid"]}: #{text}")
      end
    end
  end
end
