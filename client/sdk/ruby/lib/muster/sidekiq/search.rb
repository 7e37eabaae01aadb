# frozen_string_literal: true

module Muster
  module Sidekiq
    # Lets the broker skip the jobs that cannot match a pattern. The broker searches a job as it is
    # stored, while a pattern applies to the payload, to which Envelope adds keys, numbers, the
    # queue and the job's ID. So only words that cannot come from those are searched for.
    # @api private
    module Search
      WORDS_MAX = 16
      BYTES_MAX = 255
      VISIBLE_ASCII = /\A[!-~]+\z/
      # This also covers true, false, null and the keys without an underscore.
      PART_OF_ID_OR_NUMBER = /\A([\da-z]{,13}|[\d.e-]{,23})\z/
      # After a wildcard, a pattern may begin inside a JSON escape such as \n or \u001b.
      REST_OF_ESCAPE = /(?<=[*?])(u?0{,2}[01]?[\da-f]|[nrt])/
      ADDED_KEYS = %w[job_id retry_count created_at enqueued_at failed_at retried_at error_class
                      error_message].freeze

      class << self
        # Returns the jobs of a JobSet that may match a glob pattern.
        def candidates(set, pattern)
          words = stored_words(pattern).first(WORDS_MAX)
          return set.jobs unless words.any? && sees_args?(set)

          text = words.join(" ")[0, BYTES_MAX]
          set.jobs(text:)
        end

        # Lazily lists the jobs of a JobSet with this jid. A job that is pushed again keeps its jid.
        def by_jid(set, jid)
          candidates_for_jid(set, jid.to_s).lazy.select { |job| jid_of(job) == jid }
        end

        private

        def jid_of(job)
          jid = job.args["sidekiq"].fetch("jid", job.id)
          return jid unless jid == "[hidden]"

          raise Error, "find_job cannot search by jid because muster web hides that field; " \
                       "remove jid from the --hide list"
        end

        def candidates_for_jid(set, jid)
          is_single_word = searchable?(jid) && stored_words(jid) == [jid]
          return candidates(set, jid) unless is_single_word
          return set.jobs unless sees_args?(set) || sees_jids?(set)

          set.jobs(text: jid)
        end

        # Under --hide, the search still finds a whole jid, unless that field is hidden too.
        def sees_jids?(set)
          job = newest(set)
          job && Job.from_sidekiq?(job.args) && job.args["sidekiq"]["jid"] != "[hidden]"
        end

        def searchable?(word)
          word.bytesize <= BYTES_MAX && word.b.match?(VISIBLE_ASCII)
        end

        def stored_words(pattern)
          before_sets_and_escapes = pattern.scrub[/\A[^\[\\]*/]
          plain = before_sets_and_escapes.gsub(REST_OF_ESCAPE, "")
          words = plain.scan(/[\w@.-]+/).grep_v(PART_OF_ID_OR_NUMBER)

          added_words = ADDED_KEYS + Muster.list_queues.map(&:queue)
          words.reject do |word|
            added_words.any? { |added| added.include?(word) }
          end
        end

        # The search skips all args if `muster web` hides any, and then no job seems to have a jid.
        def sees_args?(set) = !newest(set, text: "jid:*").nil?

        def newest(set, **filter)
          Muster.list_jobs(state: set.state, limit: 1, **filter).first
        end
      end
    end
  end
end
