# frozen_string_literal: true

module Muster
  # The part of the Active Job adapter that works without Rails.
  module ActiveJob
    # muster-from-sidekiq uses this file alone, even in bundles without the gem bigdecimal.
    autoload :Literals, "#{__dir__}/literals"

    # Converts between the hash that Active Job serializes and a muster job, whose kind is the
    # class. The job's args begin with the arguments, and leave out default values.
    # @api private
    module Envelope
      KNOWN_TO_MUSTER = %w[job_class provider_job_id queue_name].freeze
      # These fields differ between two submits of one job, and between the runs of a schedule.
      # The last one has the trace of sentry-rails.
      PER_SUBMIT_FIELDS = %w[job_id enqueued_at scheduled_at _sentry].freeze
      DEFAULTS = { "arguments" => [], "executions" => 0, "exception_executions" => {} }.freeze

      class << self
        def build_submission(data, **options)
          data = Literals.encode(data)
          args = data.except(*KNOWN_TO_MUSTER).reject { |key, value| DEFAULTS[key] == value }
          Submission.new(data["job_class"], { **data.slice("arguments"), **args },
                         { queue: data["queue_name"], priority: clamp_priority(data), **options })
        end

        # Rebuilds Active Job's hash for a run. The class always comes from the kind, so args cannot
        # name one that is not registered.
        def job_data_for_run(run, kind = run.kind, id = run.id)
          known = KNOWN_TO_MUSTER.zip([kind, id, run.queue]).to_h
          DEFAULTS.merge({ "job_id" => id }, args_to_job_data(run.args), checkpointed_fields(run),
                         known)
        end

        # The fields that earlier attempts have changed, such as the counts of `retry_on`.
        def checkpointed_fields(run)
          run.checkpoint.is_a?(Hash) ? run.checkpoint["active_job"].to_h : {}
        end

        private

        def clamp_priority(data)
          given = data["priority"]&.to_i or return
          unless given.between?(0, 9) || @warned
            @warned = true
            warn "muster: #{data["job_class"]} has priority #{given}, " \
                 "which is outside the range 0 (highest) to 9; " \
                 "using #{given.clamp(0, 9)} instead (this warning is shown only once)"
          end
          given.clamp(0, 9)
        end

        # Returns args as Active Job's fields. Schedules and other languages send only arguments.
        def args_to_job_data(args)
          return args if args.is_a?(Hash) && args["arguments"].is_a?(Array)

          rest = args["sidekiq"]["active_job"] if Job.from_sidekiq?(args)
          { **rest.to_h, "arguments" => Job.arguments_of(args) }
        end
      end
    end
  end
end
