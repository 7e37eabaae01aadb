# frozen_string_literal: true

module Muster
  # The submitting side of muster/sidekiq.
  module Sidekiq
    # Replaces Sidekiq::Client's write to Redis, which comes after its middleware and checks.
    # @api private
    module Push
      class << self
        # Submits the jobs, and returns those that have to go to Redis instead.
        def submit(payloads, pool)
          check_pool(pool)
          update_enqueued_at(payloads)

          outcomes = submit_all(payloads, native_args: strict_args?)
          raise outcomes.first if outcomes in [SubmitError]

          SubmitManyError.raise_if_any(outcomes)
          []
        rescue StandardError => e
          raise unless Sidekiq.plain_server?

          # Sidekiq's poller has already taken a due job out of Redis, and would lose it.
          ::Sidekiq.logger.warn("muster: #{e.message}; pushing the job to Redis instead")
          unstored(payloads, outcomes.to_a)
        end

        private

        # Whether Sidekiq has checked that the arguments have only JSON's own types. Sidekiq 6 does
        # so before its middleware runs, which is too early.
        def strict_args?
          MAJOR >= 7 && ::Sidekiq::Config::DEFAULTS[:on_complex_arguments] == :raise
        end

        # As in Sidekiq, a scheduled job has no enqueued_at until it is due.
        def update_enqueued_at(payloads)
          now = Envelope.timestamp
          payloads.each do |payload|
            if payload["at"]
              payload.delete("enqueued_at")
            else
              payload["enqueued_at"] = now
            end
          end
        end

        def unstored(payloads, outcomes)
          payloads.zip(outcomes).filter_map do |payload, outcome|
            payload unless outcome.is_a?(Submitted)
          end
        end

        # A poller pushes a due job only once, so outside of jobs a server waits out an outage.
        def submit_all(payloads, **options)
          loop do
            submissions = payloads.map { |payload| Envelope.build_submission(payload, **options) }
            outcomes = Muster.submit_all(submissions)
            return outcomes unless outcomes in [SubmitError => error]
            return outcomes unless should_retry?(error)

            options[:idempotency_key] = error.idempotency_key
            ::Sidekiq.logger.warn("muster: #{error.message}; trying again")
            sleep 1
          end
        end

        def should_retry?(error)
          launcher = Sidekiq.launcher
          return false if !launcher || launcher.stopping?

          within_job = ::Sidekiq::Context.current[:jid] || Muster.current_run
          !within_job && !HTTP::Failure::PERMANENT.include?(error.code)
        end

        def check_pool(pool)
          return if default_pool?(pool) || configured_pool?(pool)

          Checks.refuse("pushing to another Redis server with `pool:` or Sidekiq::Client.via",
                        "a separate queue or a Muster::Sidekiq.on_redis block")
        end

        def default_pool?(pool)
          !Thread.current[:sidekiq_redis_pool] && pool.equal?(::Sidekiq.redis_pool)
        end

        def configured_pool?(pool)
          return false if MAJOR < 7

          owners = [CONFIG, *CONFIG.capsules.values]
          owners.any? { |owner| pool.equal?(owner.send(:local_redis_pool)) }
        end
      end

      # Each push begins here, before a plugin's middleware can act.
      def normalize_item(*)
        Plugins.check if Sidekiq.enabled?
        super
      end

      private

      def raw_push(payloads)
        payloads = Push.submit(payloads, redis_pool) if Sidekiq.enabled?
        return true if payloads.empty?

        super(payloads.map { |payload| Envelope.with_kept_options(payload) })
      end
    end

    # Lets schedules and steps take the class of a Sidekiq job. Client middleware does not run.
    # @api private
    module ClassMethods
      def muster_payload(args) = { **get_sidekiq_options, "class" => name, "args" => args }

      def muster_submission(args, **options)
        payload = muster_payload(Job.arguments_of(args))
        Envelope.build_submission(payload, **options)
      end
    end

    Checks.check_methods(::Sidekiq::Client, :normalize_item, :raw_push)
    Checks.check_methods(CONFIG.class, :local_redis_pool) if MAJOR >= 7
    ::Sidekiq::Client.prepend(Push)
    ::Sidekiq::Worker::ClassMethods.include(ClassMethods)
  end
end
