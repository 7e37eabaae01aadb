# frozen_string_literal: true

require "time"

module Muster
  # The broker's rule that a job must be due before it expires. Options are normalized.
  # @api private
  module Expiry
    REFUSAL = "the job would expire before it is due" # as in proto/model/expiry.c

    class << self
      def check(options)
        name = outlasting_option(options)
        return unless name

        raise Error, "#{REFUSAL}: it expires in #{options[:expires_in]} (expires_in) and is due " \
                     "in #{ms_from_now(name, options)}ms (#{name}); raise expires_in"
      end

      # The option that makes the job wait until it has expired, or nil.
      def outlasting_option(options)
        expires_ms = options[:expires_in].to_i
        return unless expires_ms.positive?

        %i[delay debounce at].find { |name| ms_from_now(name, options) >= expires_ms }
      end

      # Yields the jobs that this rule has refused. Returns the outcomes, with the block's in place
      # of those refusals.
      def retry_refused(jobs, outcomes)
        late = outcomes.each_index.select { |index| refusal?(outcomes[index]) }
        return outcomes if late.empty?

        second = late.zip(yield(jobs.values_at(*late))).to_h
        outcomes.map.with_index { |outcome, index| second[index] || outcome }
      end

      private

      def refusal?(outcome) = outcome.is_a?(Exception) && outcome.message.include?(REFUSAL)

      # Returns 0 if the option does not give a time.
      def ms_from_now(name, options)
        return options[name].to_i unless name == :at

        ((Time.iso8601(options[:at].to_s) - Time.now) * 1000).round
      rescue ArgumentError
        0
      end
    end
  end
end
