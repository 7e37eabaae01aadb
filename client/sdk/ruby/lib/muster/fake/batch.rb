# frozen_string_literal: true

module Muster
  class Fake
    # A batch in the fake. Its counts are computed from the members' states when needed.
    # @api private
    class Batch
      attr_reader :members

      # Refuses a duplicate whose batch would miss the end or the result of the earlier job.
      def self.check_duplicate(job, earlier)
        return if [nil, earlier.batch].include?(job.batch)
        return if earlier.state == "completed" && !job.options[:keep_result]

        raise Error.new("the idempotency key belongs to a job that is not in batch #{job.batch}",
                        code: "key_conflict")
      end

      def initialize(name)
        @name = name
        @members = []
        @sealed = false
      end

      def seal = @sealed = true
      def exists? = @sealed || members.any?

      def info
        counts = { pending: 0, parked: 0, completed: 0, lost: 0 }
        members.each { counts[_1.batch_category] += 1 }
        BatchInfo.new(name: @name, state: state(counts), members: members.size, **counts)
      end

      def check_not_ended
        return unless @sealed && members.all?(&:ended?)

        raise Error.new("cannot add jobs to batch #{@name}: it has already ended",
                        code: "batch_ended")
      end

      def check_min_members(least)
        return if members.size >= least

        raise Error.new("batch #{@name} has too few members (expected at least #{least})",
                        code: "too_few_members")
      end

      private

      def state(counts)
        return "open" unless @sealed
        return "running" if counts[:pending].positive?
        return "failed" if counts[:lost].positive?

        counts[:parked].positive? ? "parked" : "completed"
      end
    end
  end
end
