# frozen_string_literal: true

module Muster
  module Sidekiq
    # Reads a payload, which is Sidekiq's hash of a job.
    # @api private
    module Payload
      DEFAULT_RETRIES = 25
      MAX_ATTEMPTS = 1_000_000 # muster's limit

      class << self
        def kind_of(payload)
          job_class = payload["wrapped"] || payload["class"]
          job_class.to_s.delete_prefix("::")
        end

        def arguments_of(payload)
          return payload["args"] unless active_job?(payload)

          payload["args"].first["arguments"]
        end

        def active_job?(payload)
          return false unless payload["wrapped"]
          return false unless payload["args"] in [Hash => serialized]

          serialized["arguments"].is_a?(Array)
        end

        # Sidekiq's retry_count is 0 after the first failure.
        def retry_count(payload) = payload["retry_count"] || -1

        # From Sidekiq 8 on, retry_for replaces the number of retries.
        def attempts_left(payload)
          retries = payload["retry"]
          return 1 if retries == false
          return MAX_ATTEMPTS if payload["retry_for"] && MAJOR >= 8

          retries = default_retries unless retries.is_a?(Integer)
          (retries - retry_count(payload)).clamp(1, MAX_ATTEMPTS)
        end

        private

        def default_retries = Sidekiq.settings[:max_retries] || DEFAULT_RETRIES
      end
    end
  end
end
