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
          now = Envelope.timestamp
          payloads.each { _1["at"] ? _1.delete("enqueued_at") : _1.store("enqueued_at", now) }
          outcomes = submit_all(payloads)
          raise outcomes.first if outcomes in [SubmitError]

          SubmitManyError.raise_if_any(outcomes)
          []
        rescue StandardError => e
          raise unless Sidekiq.plain_server?

          # Sidekiq's poller has already taken a due job out of Redis, and would lose it.
          ::Sidekiq.logger.warn("muster: #{e.message}; the job goes to Redis")
          payloads.zip(outcomes.to_a).filter_map { |job, outcome| job unless outcome in Submitted }
        end

        private

        # A poller pushes a due job only once, so outside of jobs a server waits out an outage.
        def submit_all(payloads, **options)
          loop do
            outcomes = Muster.submit_all(payloads.map { Envelope.build_submission(_1, **options) })
            return outcomes unless (outcomes in [SubmitError => error]) && should_retry?(error)

            options[:idempotency_key] = error.idempotency_key
            ::Sidekiq.logger.warn("muster: #{error.message}; trying again")
            sleep 1
          end
        end

        def should_retry?(error)
          Sidekiq.launcher && !Sidekiq.launcher.stopping? && !::Sidekiq::Context.current[:jid] &&
            !Muster.current_run && !HTTP::Failure::PERMANENT.include?(error.code)
        end

        def check_pool(pool)
          return if !Thread.current[:sidekiq_redis_pool] && pool.equal?(::Sidekiq.redis_pool)
          return if MAJOR >= 7 && [CONFIG, *CONFIG.capsules.values].any? { own_pool?(_1, pool) }

          Checks.refuse("a push to another Redis, by `pool:` or Sidekiq::Client.via,",
                        "a queue of its own, or push within Muster::Sidekiq.on_redis { }")
        end

        def own_pool?(owner, pool) = pool.equal?(owner.send(:local_redis_pool))
      end

      # Each push begins here, before a plugin's middleware can act.
      def normalize_item(*)
        Plugins.check if Sidekiq.enabled?
        super
      end

      private

      def raw_push(payloads)
        payloads = Push.submit(payloads, redis_pool) if Sidekiq.enabled?
        payloads.empty? || super(payloads.map { Envelope.with_kept_options(_1) })
      end
    end

    # Lets schedules and steps take the class of a Sidekiq job. Client middleware does not run.
    # @api private
    module ClassMethods
      def muster_payload(args) = { **get_sidekiq_options, "class" => name, "args" => args }

      def muster_submission(args, **options)
        Envelope.build_submission(muster_payload(Job.arguments_of(args)), **options)
      end
    end

    Checks.check_methods(::Sidekiq::Client, :normalize_item, :raw_push)
    Checks.check_methods(CONFIG.class, :local_redis_pool) if MAJOR >= 7
    ::Sidekiq::Client.prepend(Push)
    ::Sidekiq::Worker::ClassMethods.include(ClassMethods)
  end
end
