# frozen_string_literal: true

module Muster
  class Outbox
    # A `grouped` job belongs to the lowest of several shards, whatever its key. `doubts` counts the
    # requests that may have stored the job. `away`: none has, and its broker does not answer.
    Entry = Struct.new(:submission, :key, :line, :temporary, :doubts, :away, :failure, :outcome) do
      def grouped = Options.any_set?(submission.options, Options::GROUPING)
      def follows? = Options.follows?(submission.options)
      def may_spool? = !outcome || failure&.may_spool?

      def fail_unless_settled(reason)
        self.outcome ||= SubmitError.new(reason, idempotency_key: key, may_exist: doubts.positive?)
      end

      def may_change_shard? = away && !submission.options[:idempotency_key] && !grouped
      def waits_for_shard? = away && !may_change_shard?

      # Replaces the generated key, since another key may lead to a broker that is up.
      def renew_key(other)
        self.line = line.sub(key, other)
        self.key = other
      end
    end
  end
end
