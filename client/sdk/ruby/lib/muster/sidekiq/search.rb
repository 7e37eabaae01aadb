# frozen_string_literal: true

module Muster
  module Sidekiq
    # Lets the broker skip the jobs that cannot match a pattern. The broker searches a job as it is
    # stored, while a pattern applies to the payload, to which Envelope adds keys, numbers, the
    # queue and the job's ID. So only words that cannot come from those are searched for.
    module Search
      WORDS_MAX = 16
      BYTES_MAX = 255
      # This also covers true, false, null and the keys without an underscore.
      PART_OF_ID_OR_NUMBER = /\A([\da-z]{,13}|[\d.e-]{,23})\z/
      ADDED_KEYS = %w[job_id retry_count created_at enqueued_at failed_at retried_at error_class
                      error_message].freeze

      class << self
        # Returns the jobs of a JobSet that may match a glob pattern.
        def candidates(set, pattern)
          words = stored_words(pattern).first(WORDS_MAX)
          words.any? && sees_args?(set) ? set.jobs(text: words.join(" ")[0, BYTES_MAX]) : set.jobs
        end

        private

        def stored_words(pattern)
          before_sets_and_escapes = pattern.scrub[/\A[^\[\\]*/]
          words = before_sets_and_escapes.scan(/[\w@.-]+/).grep_v(PART_OF_ID_OR_NUMBER)
          added = ADDED_KEYS + Muster.list_queues.map(&:queue)
          words.reject { |word| added.any? { _1.include?(word) } }
        end

        # The search skips all args if `muster web` hides any, and then no job seems to have a jid.
        def sees_args?(set)
          Muster.backend.to_enum(:each_job, { state: set.state, text: "jid:*" }, 1).any?
        end
      end
    end
  end
end
