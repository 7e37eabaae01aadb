# frozen_string_literal: true

require_relative "payload"

module Muster
  module Sidekiq
    # Converts between Sidekiq's hash of a job, the payload, and a muster job whose kind is the
    # class. Its args are {"args": ARGUMENTS, "sidekiq": THE REST}, since middleware can add more
    # than `meta` holds. For an Active Job, class and arguments are those of the wrapped job.
    # @api private
    module Envelope
      RETRY_MARK = "sidekiq-retry"
      # Sidekiq has no time limit, and does not wait for a commit.
      DEFAULTS = { run_timeout: "49d", after_commit: false }.freeze
      # The options that stay in the payload, and so also hold when it is pushed again.
      KEPT_IN_PAYLOAD = %i[priority group_key ordered skip_parked batch keep_result run_timeout
                           stall meta on_failure discard_failed handle_cancelled retain_for].freeze
      EQUIVALENTS = { queue: "`sidekiq_options queue:`", max_attempts: "`sidekiq_options retry:`",
                      backoff: "sidekiq_retry_in", idempotency_key: "unique_key" }.freeze

      class << self
        def wraps_active_job?(kind, args)
          Job.from_sidekiq?(args) && args["sidekiq"]["wrapped"] == kind
        end

        # The jid is not the idempotency key: middleware and iterable jobs push the same jid again.
        # `native_args` says that the arguments are known to have only JSON's own types.
        def build_submission(payload, native_args: false, **overrides)
          job_options = muster_options(payload)
          job, args = convert(with_kept_options(payload, job_options), native_args)

          options = {
            **DEFAULTS,
            queue: job["queue"],
            at: payload["at"]&.to_f&.clamp(1..),
            max_attempts: Payload.attempts_left(job),
            **job_options,
            **overrides
          }
          Submission.new(Payload.kind_of(job), args, options).tap { _1.must_run = true }
        end

        # A retry that becomes a new job has no failures in muster. RetrySet finds it by a mark in
        # `meta`, which the broker can search even if args are hidden.
        def build_retry(payload, **options)
          job = build_submission(payload, **options)
          job.options[:meta] ||= RETRY_MARK
          job
        end

        # Returns the payload without lambdas, and without options that are only for one submit.
        def with_kept_options(payload, options = muster_options(payload))
          return payload unless payload.key?("muster")

          kept = options.slice(*KEPT_IN_PAYLOAD)
          payload.merge("muster" => Options.normalize(kept))
        end

        # Rebuilds the payload of a Run or a JobInfo. Other programs and failure handlers send only
        # arguments; the block then returns the options of the class.
        def build_payload(job, args, failures)
          fields = args["sidekiq"] if Job.from_sidekiq?(args)
          has_own_fields = fields && Payload.kind_of(fields) == job.kind
          fields = { **yield, "class" => job.kind } unless has_own_fields

          payload = { "args" => Job.arguments_of(args) }
          payload.update(fields)
          payload["queue"] = job.queue
          payload["jid"] ||= job.id
          restore_active_job(payload, job.id)
          payload["retry_count"] = Payload.retry_count(fields) + failures if failures.positive?
          payload
        end

        # The payload of a JobInfo, as Redis would hold it in the job's present state.
        def build_stored_payload(job)
          payload = build_payload(job, job.args, job.failures) { { "retry" => true } }
          payload["created_at"] ||= timestamp(job.created_at)
          payload["enqueued_at"] ||= timestamp(job.run_at) if job.state == "ready"
          return payload unless job.error && job.failures.positive?

          with_failures(payload, job)
        end

        # Returns a payload as it would come back from Redis.
        def round_trip(payload) = JSON.parse(::Sidekiq.dump_json(payload))

        # Sidekiq 8 stores times in milliseconds, and earlier versions in seconds.
        def timestamp(time = Time.now)
          return time.to_f if MAJOR < 8

          (time.to_f * 1000).to_i
        end

        private

        def build_args(job)
          fields = job.except("args", "queue", "at", "client_class")
          fields["active_job"] = job["args"].first.except("arguments") if Payload.active_job?(job)
          { "args" => Payload.arguments_of(job), "sidekiq" => fields }
        end

        # Puts the arguments back into the serialized Active Job that build_args took apart.
        def restore_active_job(payload, job_id)
          serialized = payload.delete("active_job")
          return unless serialized

          payload["args"] = [{ "job_id" => job_id, **serialized, "arguments" => payload["args"] }]
        end

        # Returns the payload as JSON would leave it, and the job's args. Plain or native arguments
        # skip the round trip. They are encoded now, since the caller may change them.
        def convert(payload, native_args)
          unless native_args || Values.plain_json?(payload["args"], 1, false)
            job = round_trip(payload)
            return [job, build_args(job)]
          end

          job = round_trip(payload.except("args")).update(payload.slice("args"))
          args = build_args(job)
          name = "#{Payload.kind_of(job)}: args"
          return [job, Submission::Encoded.new(Values.dump_native(args, name))] if native_args

          Values.check(args.except("args"), name)
          [job, Submission::Encoded.new(JSON.generate(args))]
        end

        def muster_options(payload)
          return {} if payload["muster"].nil?

          options = payload["muster"].to_h.transform_keys(&:to_sym)
          options.to_h { |name, value| [name, resolve_option(name, value, payload)] }
        end

        def resolve_option(name, value, payload)
          equivalent = EQUIVALENTS[name]
          Checks.refuse("setting #{name} in the `muster:` option", equivalent) if equivalent
          return value unless Options.key_option?(name) && value.respond_to?(:call)

          arguments = Values.copy(Payload.arguments_of(payload))
          value.call(*arguments)
        end

        def with_failures(payload, job)
          failed_attempts = job.attempts.select { |attempt| attempt[:code] }
          times = failed_attempts.map { |attempt| timestamp(Time.iso8601(attempt[:ended_at])) }

          payload["failed_at"] ||= times.first || timestamp
          payload["retried_at"] = times.last if payload["retry_count"].positive?
          payload.merge("error_class" => job.error[:code], "error_message" => job.error[:message])
        end
      end
    end
  end
end
