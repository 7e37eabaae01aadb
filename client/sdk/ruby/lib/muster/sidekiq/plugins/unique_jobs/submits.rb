# frozen_string_literal: true

module Muster
  module Sidekiq
    module Plugins
      module UniqueJobs
        # Links each lock to its job when that is pushed, moved from Redis, or retried as a new job.
        # @api private
        module Submits
          class << self
            # Sidekiq's fields of a submission that has a lock, or nil.
            def fields_of(submission)
              return unless submission.json.include?('"lock_digest"') # reading `args` parses them

              fields = submission.args["sidekiq"] if Job.from_sidekiq?(submission.args)
              fields if fields && fields["lock_digest"] && !Muster.fake?
            end

            def track(submission, digest, jid)
              if submission.options[:after_commit] || submission.options[:sql]
                Checks.refuse("combining sidekiq-unique-jobs with the after_commit or sql option",
                              UNIQUE)
              end

              Holder.link(digest, jid, "pushing")
              callback = submission.on_stored
              submission.on_stored = lambda do |stored|
                Holder.link(digest, jid, stored.id_if_stored || "spooled")
                callback&.call(stored)
              end
            end

            # The lock of a job that was not stored would swallow the application's next try. In
            # case of doubt, the lock is freed too, since a duplicate is better than a loss.
            def release_unstored(payloads)
              holders = payloads.filter_map { |payload| Holder.of(payload) }
              unstored = holders.reject { |holder| holder.id || holder.spooled? }
              unstored.each(&:release)
            end
          end

          def submit_all(submissions)
            submissions.each do |submission|
              fields = Submits.fields_of(submission)
              Submits.track(submission, fields["lock_digest"], fields["jid"]) if fields
            end
            super
          end

          def bulk
            collected = []
            super do
              yield
            ensure
              collected.concat(current_bulk.to_a)
            end
          rescue Exception # rubocop:disable Lint/RescueException
            payloads = collected.filter_map { |submission| Submits.fields_of(submission) }
            Submits.release_unstored(payloads)
            raise
          end
        end

        # Frees the locks of a push that raises.
        # @api private
        module FailedPush
          def submit(payloads, *)
            super
          rescue Exception # rubocop:disable Lint/RescueException
            Submits.release_unstored(payloads) if UniqueJobs.active?
            raise
          end
        end
      end
    end
  end
end
