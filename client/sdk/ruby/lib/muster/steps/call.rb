# frozen_string_literal: true

module Muster
  class Steps
    # The jobs of a `call`: the children in a batch, and a Collector that waits for that batch.
    class Call
      def initialize(run, job, list, options)
        raise Error, "the list is of class #{list.class}; use an array" unless list in Enumerable

        @run = run
        @children = list.map { build_submission(job, _1, options) }.to_a
        return unless @children.any? { in_callers_group?(_1.options) } && ordered_caller?

        raise Error, "it would wait forever for a job in its own ordered group; use another group"
      end

      def empty? = @children.empty?

      # Submits the children and the collector. The row's origin determines the batch and all keys,
      # so this is safe to repeat.
      def submit(row)
        batch = "#{@run.id}/#{row[:origin]}"
        return if batch_sealed?(batch)

        @children.each.with_index(1) do |child, number|
          child.options.merge!(batch:, keep_result: true, idempotency_key: "#{batch}/#{number}",
                               sql: nil)
        end
        ids = SubmitManyError.raise_if_any(Muster.submit_all(@children)).map(&:id)
        Collector.submit({ id: @run.id, name: row[:name], ids: }, @run.queue, batch)
      end

      private

      def build_submission(job, args, options)
        options = options.transform_keys(Job::Submitter::ALIASES)
        return job.muster_submission(args, **options) if job.respond_to?(:muster_submission)
        raise Error, "#{job} is no job; use a job's class or a kind" unless job in String | Symbol

        Submission.new(job, args, options)
      end

      def in_callers_group?(options)
        options[:group_key].to_s == @run.group_key &&
          (options[:queue] || "default").to_s == @run.queue
      end

      # A unique key without a group is an ordered group.
      def ordered_caller?
        job = Muster.find(@run.id)
        job.ordered || job.unique_key == job.group_key
      end

      def batch_sealed?(batch)
        Muster.batch(batch).state != "open"
      rescue Error => e
        e.code == "not_found" ? false : raise
      end
    end
  end
end
