# frozen_string_literal: true

module Muster
  class Outbox
    # A job that is being sent, with its idempotency key and its line of JSON.
    # @api private
    class Entry
      attr_reader :submission, :key, :line
      # The HTTP::Failure of the last request, or nil.
      attr_reader :failure
      # The number of requests that may have stored the job.
      attr_accessor :doubts
      # A Submitted or a SubmitError, once the entry is settled.
      attr_accessor :outcome

      def initialize(submission, key, temporary)
        @submission = submission
        @key = key
        @line = submission.to_json_line(idempotency_key: key)
        @temporary = temporary
        @doubts = 0
        @away = false # whether the job's broker does not answer, and no request has stored the job
        @failure = nil
        @outcome = nil
      end

      # A grouped job belongs to the lowest of several shards, whatever its key.
      def grouped? = Options.any_set?(submission.options, Options::GROUPING)

      def temporary? = @temporary
      def follows? = Options.follows?(submission.options)
      def may_spool? = !outcome || failure&.may_spool?
      def waits_for_shard? = @away && !may_change_shard?

      def may_change_shard?
        @away && !submission.options[:idempotency_key] && !grouped?
      end

      # Replaces the generated key, since another key may lead to a broker that is up.
      def renew_key(new_key)
        @line = line.sub(key, new_key)
        @key = new_key
      end

      def record_answer(answer)
        @away = false
        @failure = nil

        if answer.is_a?(Submitted)
          record_success(answer)
        else
          record_failure(answer)
        end
      end

      # Returns the outcome.
      def fail_unless_settled(reason)
        self.outcome ||= SubmitError.new(reason, idempotency_key: key, may_exist: doubts.positive?)
      end

      private

      def record_success(submitted)
        submitted.idempotency_key = key
        # Without a key from the caller, the original can only be our own earlier try.
        submitted.duplicate &&= submission.options.values_at(:idempotency_key, :unique_key).any?
        @outcome = submitted
      end

      def record_failure(failure)
        @doubts -= 1 unless failure.in_doubt
        @failure = failure
        @away = failure.shard_away? && doubts.zero?
        fail_unless_settled(failure) unless failure.temporary
      end
    end
  end
end
