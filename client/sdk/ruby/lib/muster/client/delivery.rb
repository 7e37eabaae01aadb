# frozen_string_literal: true

module Muster
  class Client
    # Takes submissions to the spool or an outbox, and keeps the jobs of groups in order.
    # @api private
    module Delivery
      def submit(submissions)
        return spool.submit(submissions) if @config.spool_dir && !Muster.in_handler?

        entries = submissions.map { |submission| build_entry(submission) }
        deliver(entries)
      end

      # A job that may be spooled needs a key that outlasts an outage.
      def build_entry(submission, lasting_key: false)
        own_key = submission.options[:idempotency_key]
        key = own_key || generate_key
        temporary = !own_key && !lasting_key
        Outbox::Entry.new(submission, key, temporary)
      end

      # Sends entries, with retries, and returns their outcomes.
      def deliver(entries)
        # Jobs for an unreachable shard get a second pass, so that they hold up no others.
        failure = deliver_in_order(entries, wait_for_shards: false)
        failure ||= deliver_in_order(entries.reject(&:outcome), wait_for_shards: true)
        entries.map { |entry| entry.fail_unless_settled(failure) }
      end

      # Gives each request a single try. Stops at a failure that concerns all jobs, and returns it.
      def try_once(entries)
        until entries.empty?
          part = Outbox.entries_for_one_request(entries)
          deadline = @outage.single_try(Spool::TRY)
          failure = @lasting_outbox.deliver(part, deadline, wait_for_shards: true)
          return failure if failure&.concerns_all_jobs?

          entries = entries.drop(part.size)
          # Later jobs of groups must not overtake one that goes to the spool.
          spools_group = part.any? { |entry| entry.may_spool? && entry.grouped? }
          entries.reject!(&:grouped?) if spools_group
        end
      end

      def post_spooled(lines)
        Spool::Sender.new(@config, @http, @lasting_outbox).call(lines)
      end

      private

      # Sends one request after the other, which keeps the jobs in order. If the timeout passes, it
      # stops and returns the reason, unless this is the first pass and only one shard is to blame.
      def deliver_in_order(entries, wait_for_shards:)
        until entries.empty?
          part = next_part(entries)
          outbox = part.first.temporary? ? @temporary_outbox : @lasting_outbox
          failure = outbox.deliver(part, @outage.deadline, wait_for_shards:)
          return failure if failure && wait_for_shards
          return failure if failure && !single_broker_failure?(part, failure)

          rest = entries.drop(part.size)
          held, entries = partition_blocked_group_jobs(part, rest)
          fail_entries(part + held, failure) if failure
          entries = refuse_groups_behind(part, entries) if entries.any?
        end
      end

      # The entries for the next request, whose keys must be all temporary or all lasting.
      def next_part(entries)
        temporary = entries.first.temporary?
        fitting = Outbox.entries_for_one_request(entries)
        fitting.take_while { |entry| entry.temporary? == temporary }
      end

      def fail_entries(entries, failure)
        entries.each { |entry| entry.fail_unless_settled(failure) }
      end

      # Jobs of groups and batches must not overtake one that its caller may submit again. Returns
      # those of `rest` that can still be sent.
      def refuse_groups_behind(part, rest)
        refused = part.find { |entry| entry.failure&.code == "parked_full" && entry.grouped? }
        return rest unless refused

        fail_entries(rest.select(&:grouped?), refused.failure)
        rest.reject(&:outcome)
      end

      def single_broker_failure?(part, failure)
        return true if failure.shard_away?
        return false if failure.code == "no_broker"

        part.map(&:outcome).any?(Submitted)
      end

      # Splits `rest` into the jobs to hold back and those to send. Later jobs of groups must not
      # overtake one that waits or is in doubt.
      def partition_blocked_group_jobs(part, rest)
        blocked = part.any? { |entry| entry.grouped? && !entry.outcome }
        return [[], rest] unless blocked

        rest.partition(&:grouped?)
      end

      # Generates an idempotency key. Sequential keys are cheaper for the broker than random ones.
      def generate_key
        number = @lock.synchronize { @key_count += 1 }
        @key_prefix + number.to_s(36).rjust(7, "0")
      end
    end
  end
end
