# frozen_string_literal: true

module Muster
  module ActiveJob
    # Warns of settings for other backends. While their gems are loaded, nothing else would show
    # that they have no effect.
    module ForeignSettings
      LIMITS = "muster_options (`group_key` with `ordered`, or `unique_key`) " \
               "or a concurrency limit (see docs/moving/solid-queue.md in the muster repository)"
      # For each class attribute: the method that sets it, and what replaces that.
      ATTRIBUTES = {
        concurrency_key: ["limits_concurrency", LIMITS],
        good_job_concurrency_config: ["good_job_control_concurrency_with", LIMITS],
        good_job_concurrency_rules: ["good_job_concurrency_rule", LIMITS],
        sidekiq_options_hash: ["sidekiq_options",
                               "muster_options (use `max_attempts` instead of `retry`)"],
        sidekiq_retry_in_block: ["sidekiq_retry_in", "muster_options (use `backoff`)"],
        sidekiq_retries_exhausted_block: %w[sidekiq_retries_exhausted on_failure]
      }.freeze

      # A class that only inherits a setting is not named.
      def self.warn_of(jobs)
        ATTRIBUTES.each do |attribute, (setter, replacement)|
          values = jobs.select { _1.respond_to?(setter) && _1.try(attribute).present? }
                       .select(&:muster_adapter?).to_h { [_1, _1.public_send(attribute)] }
          names = values.filter_map { |job, value| job.name if value != values[job.superclass] }
          next if names.empty?

          warn "muster: #{setter} has no effect in #{names.sort.join(", ")}; " \
               "replace it with #{replacement}"
        end
      end
    end
  end
end
