# frozen_string_literal: true

module Muster
  # Turns a schedule, as the application writes it, into the complete entry that muster stores.
  module ScheduleEntry
    FIELDS = %i[cron every timezone overlap catch_up catch_up_window jitter start end paused
                description offset ignore_started].freeze
    LIBRARY_OPTIONS = %i[sql after_commit spool].freeze
    JOB_OPTIONS = (Options::TYPES.keys - Options::SUBMIT_ONLY - LIBRARY_OPTIONS).freeze

    class << self
      def build(name, schedule)
        unless schedule.is_a?(Hash)
          raise Error, "expected a hash with :job and either :cron or :every"
        end

        schedule = schedule.transform_keys(&:to_sym)
        job = build_submission(**schedule.except(*FIELDS))
        check_options(job.options)
        job.finalize_options
        given = schedule.slice(*FIELDS).compact
        fields = given.to_h { |key, value| [key, convert_field(key, value)] }
        { kind: job.kind, args: JSON.parse(job.json), **job.options.slice(*JOB_OPTIONS), **fields }
      rescue Error => e
        raise Error, "schedule #{name}: #{e.message}"
      end

      private

      def build_submission(job: nil, kind: nil, args: nil, **options)
        return Submission.new(kind, args.nil? ? {} : args, options) if kind && !job
        unless job.respond_to?(:muster_submission) && !kind
          raise Error, "specify either :job (a job class) or :kind (a job name)"
        end

        job.muster_submission(args.nil? ? [] : args, **options)
      end

      # Refuses options that a schedule cannot have. It ignores those that only modify another
      # option, such as `ordered`.
      def check_options(options)
        wrong = options.compact.keys - JOB_OPTIONS - OptionRules::NEEDS.keys - LIBRARY_OPTIONS
        return if wrong.empty?

        raise Error, "unsupported keys: #{wrong.join(", ")}; " \
                     "to omit an option inherited from the job class, set it to nil. " \
                     "Valid keys are job, args, #{(FIELDS + JOB_OPTIONS).join(", ")}"
      end

      def convert_field(key, value)
        case key
        when :every, :offset, :catch_up_window, :jitter then Options.to_ms_text(value, key)
        when :start, :end then Options.to_time(value, key).sub(/\.\d+Z\z/, "Z")
        when :paused, :ignore_started then Values.check(value, key)
        else Options.to_text(value, key)
        end
      end
    end
  end
end
