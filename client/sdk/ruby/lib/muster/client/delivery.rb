# frozen_string_literal: true

module Muster
  class Client
    # Takes submissions to the spool or an outbox, and keeps the jobs of groups in order.
    module Delivery
      def submit(submissions)
        return spool.submit(submissions) if @config.spool_dir && !Muster.in_handler?

        deliver(submissions.map { build_entry(_1) })
      end

      # A job that may be spooled needs a key that outlasts an outage.
      def build_entry(submission, lasting_key: false)
        own_key = submission.options[:idempotency_key]
        key = own_key || generate_key
        Outbox::Entry.new(submission, key, submission.to_json_line(idempotency_key: key),
                          !own_key && !lasting_key, 0)
      end

      # Sends entries, with retries, and returns their outcomes.
      def deliver(entries)
        # Jobs for an unreachable shard get a second pass, so that they hold up no others.
        failure = deliver_in_order(entries, wait_for_shards: false)
        failure ||= deliver_in_order(entries.reject(&:outcome), wait_for_shards: true)
        entries.map { _1.outcome || _1.fail_unless_settled(failure) }
      end

      # Gives each request a single try. Stops at a failure that concerns all jobs, and returns it.
      def try_once(entries)
        until entries.empty?
          part = Outbox.entries_for_one_request(entries)
          failure = lasting_outbox.deliver(part, @outage.single_try(Spool::TRY),
                                           wait_for_shards: true)
          return failure if failure&.concerns_all_jobs?

          entries = entries.drop(part.size)
          entries.reject!(&:grouped) if part.any? { _1.may_spool? && _1.grouped } # none may overtake
        end
      end

      def post_spooled(lines) = Spool::Sender.new(@config, @http, lasting_outbox).call(lines)

      private

      def lasting_outbox = @outboxes[false]

      # Sends one request after the other, which keeps the jobs in order. If the timeout passes, it
      # stops and returns the reason, unless this is the first pass and only one shard is to blame.
      def deliver_in_order(entries, wait_for_shards:)
        until entries.empty?
          temporary = entries.first.temporary
          part = Outbox.entries_for_one_request(entries).take_while { _1.temporary == temporary }
          failure = @outboxes[temporary].deliver(part, @outage.deadline, wait_for_shards:)
          return failure if failure && (wait_for_shards || !single_broker_failure?(part, failure))

          held, entries = partition_blocked_group_jobs(part, entries.drop(part.size))
          (part + held).each { _1.fail_unless_settled(failure) } if failure
          entries = refuse_groups_behind(part, entries) if entries.any?
        end
      end

      # Jobs of groups and batches must not overtake one that its caller may submit again. Returns
      # those of `rest` that can still be sent.
      def refuse_groups_behind(part, rest)
        refused = part.find { _1.failure&.code == "parked_full" && _1.grouped } or return rest
        rest.select(&:grouped).each { _1.fail_unless_settled(refused.failure) }
        rest.reject(&:outcome)
      end

      def single_broker_failure?(part, failure)
        failure.shard_away? || (failure.code != "no_broker" && part.map(&:outcome).any?(Submitted))
      end

      # Splits `rest` into the jobs to hold back and those to send. Later jobs of groups must not
      # overtake one that waits or is in doubt.
      def partition_blocked_group_jobs(part, rest)
        part.any? { _1.grouped && !_1.outcome } ? rest.partition(&:grouped) : [[], rest]
      end

      # Generates an idempotency key. Sequential keys are cheaper for the broker than random ones.
      def generate_key = @prefix + @lock.synchronize { @count += 1 }.to_s(36).rjust(7, "0")
    end
  end
end
