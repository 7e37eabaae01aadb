# frozen_string_literal: true

module Muster
  # Why a job has failed for good. `id` is that of the failed job.
  JobFailure = Struct.new(:id, :code, :message, keyword_init: true) do
    def self.parse(meta)
      JSON.parse(meta.to_s, symbolize_names: true) => { id:, code:, message: }
      new(id:, code:, message:)
    rescue JSON::ParserError, NoMatchingPatternError
      raise Park, "no failure details found in the job's meta; " \
                  "failure handlers cannot be submitted directly"
    end
  end

  # `on_failure` for the classes of plain jobs and of Active Job.
  module OnFailure
    SUFFIX = ":failed"

    # The block runs as a job of its own, on a new instance, with the JobFailure and the arguments.
    # A subclass inherits it, or replaces it with its own.
    def on_failure(&block)
      raise Error, "on_failure requires a block: on_failure { |failure, *args| ... }" unless block

      define_method(:muster_on_failure) { |*args| instance_exec(*args, &block) }
      ruby2_keywords(:muster_on_failure)
      muster_options(on_failure: true)
    end

    # The kind of the handler's jobs, or nil without a handler.
    def muster_failure_kind
      return unless method_defined?(:muster_on_failure)

      Options.to_name("#{muster_kind}#{SUFFIX}", "the failure handler's job kind")
    end
  end
end
