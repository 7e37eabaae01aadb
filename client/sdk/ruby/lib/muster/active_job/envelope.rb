# frozen_string_literal: true

module Muster
  module ActiveJob
    # Between the hash that Active Job serializes and a job of muster's, whose kind is the class.
    # Its args begin with the arguments, and leave out what says nothing.
    module Envelope
      KNOWN_TO_MUSTER = %w[job_class provider_job_id queue_name].freeze
      # These differ between two submits of one job, and between the runs of a schedule.
      ONE_OF_A_KIND = %w[job_id enqueued_at scheduled_at].freeze
      DEFAULTS = { "arguments" => [], "executions" => 0, "exception_executions" => {} }.freeze

      class << self
        def submission(data, **options)
          data = Literals.encode(data)
          args = data.except(*KNOWN_TO_MUSTER).reject { |key, value| DEFAULTS[key] == value }
          Submission.new(data["job_class"], { **data.slice("arguments"), **args },
                         { queue: data["queue_name"], priority: priority(data), **options })
        end

        # The class is the kind, which is registered, whatever the args say.
        def open(run, kind = run.kind, id = run.id)
          known = KNOWN_TO_MUSTER.zip([kind, id, run.queue]).to_h
          DEFAULTS.merge({ "job_id" => id }, fields(run.args), saved(run), known)
        end

        # What has changed in earlier attempts, such as the counts of `retry_on`.
        def saved(run) = run.checkpoint.is_a?(Hash) ? run.checkpoint["active_job"].to_h : {}

        private

        def priority(data)
          given = data["priority"]&.to_i or return
          unless given.between?(0, 9) || @warned
            @warned = true
            warn "muster: #{data["job_class"]} has the priority #{given}, which counts as " \
                 "#{given.clamp(0, 9)}; use 0 (first) to 9. This is said only once."
          end
          given.clamp(0, 9)
        end

        # Schedules and other languages send only the arguments.
        def fields(args)
          case args
          when nil, {} then {}
          when Array then { "arguments" => args }
          when Hash then args["arguments"].is_a?(Array) ? args : { "arguments" => [args] }
          else { "arguments" => [args] }
          end
        end
      end
    end
  end
end
