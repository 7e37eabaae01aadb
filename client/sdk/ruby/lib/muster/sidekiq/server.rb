# frozen_string_literal: true

require_relative "attempt"

module Muster
  module Sidekiq
    # The `sidekiq` command under muster. Sidekiq's launcher still runs, because it fires the events
    # and plugins hook into it, but none of its parts uses Redis.
    class Server < Worker
      BEAT = 10 # seconds, as in Sidekiq

      # By now, the command has read its options, loaded the application and fired :startup.
      module CLI
        def launch(_signals)
          Muster.work(Server.new(self))
        rescue Error => e
          abort "muster: #{e.message}"
        end
      end

      # Passes the command's check of Redis's version.
      module RedisInfo
        def redis_info
          return super unless caller_locations(1, 1).first.path.end_with?("/sidekiq/cli.rb")

          { "redis_version" => "99", "maxmemory_policy" => "noeviction" }
        end
      end

      # Starts no threads that fetch from Redis.
      module Manager
        def start = workers.clear
      end

      # Fires the events of the heartbeat, but does not register the process in Redis.
      module Launcher
        # Sidekiq 6 would write these counts to Redis when the process exits.
        def clear_heartbeat = [Processor::PROCESSED, Processor::FAILURE].each(&:reset)

        def start_heartbeat
          fire_event(:heartbeat)
          while Sidekiq.settings[:lifecycle_events][:beat]
            fire_event(:beat, oneshot: false)
            sleep BEAT
          end
        end
      end

      { ::Sidekiq::CLI => CLI, CONFIG.singleton_class => RedisInfo, ::Sidekiq::Manager => Manager,
        ::Sidekiq::Launcher => Launcher }.each do |owner, patch|
        Checks.check_methods(owner, *patch.instance_methods)
        owner.prepend(patch)
      end

      def initialize(cli)
        super()
        @cli = cli
        Checks.check_fetch
        check_drain_timeout if ENV.key?("MUSTER_STOP_TIMEOUT_MS") # a remote worker sets neither
        MAJOR >= 7 ? adopt_capsules(*Sidekiq.capsules) : adopt_settings(Sidekiq.settings)
        Muster.config.queues = @weights.keys
      end

      def work
        handle_signals
        @cli.launcher = ::Sidekiq::Launcher.new(Sidekiq.settings)
        @cli.launcher.poller.define_singleton_method(:start) { nil }
        @cli.launcher.run
        super
        return unless idle? # the worker is gone, and the jobs run again elsewhere

        @quieting&.join
        @cli.launcher.stop
      end

      private

      # Any kind is taken, since a class may be loaded only when its first job comes.
      def kinds = ["*"]
      def build_hello = { **super, weights: @weights, strict: @strict }
      def parse_line(text) = RawArguments.parse_line(text) || super

      def drain
        super
        @quieting = Thread.new { @cli.launcher.quiet } if @quieting.nil?
      end

      # As in Sidekiq, an error ends its thread, and with it what the job has left in thread-locals.
      def perform_and_answer(run)
        return if super.key?(:ok)

        start_thread
        Thread.exit
      end

      # Sidekiq lists a queue as often as its weight says.
      def adopt_settings(settings)
        @weights = settings[:queues].map(&:to_s).tally
        @strict = settings[:strict] == true
        Muster.config.slots = settings[:concurrency]
      end

      def adopt_capsules(main, *others)
        strict = main.respond_to?(:mode) ? main.mode == :strict : main.queues == main.queues.uniq
        adopt_settings(queues: main.queues, strict:, concurrency: main.concurrency)
        Muster.config.queue_slots = others.to_h { [claim_queue(_1), _1.concurrency] }
        [CONFIG, main, *others].each { _1.server_middleware.remove(::Sidekiq::Metrics::Middleware) }
      end

      def claim_queue(capsule)
        queue, *more = capsule.queues.map(&:to_s).uniq
        if more.any? || @weights.key?(queue)
          Checks.refuse("the capsule #{capsule.name}, which has several queues or shares one,",
                        "a capsule for each queue, or another `sidekiq` process")
        end
        @weights[queue] = 1
        queue
      end

      # A worker that lacks the variable would also ignore the order of the queues.
      def check_drain_timeout
        drain_ms = ENV.fetch("MUSTER_DRAIN_TIMEOUT_MS") { raise Error, "update muster-worker" }
        wanted = Sidekiq.settings[:timeout].to_i
        given = drain_ms.to_i / 1000
        return if given >= wanted

        warn "muster: Sidekiq's timeout is #{wanted} s, but jobs are stopped after #{given} s; " \
             "set MUSTER_DRAIN_TIMEOUT=#{wanted}s"
      end

      def handle_signals
        %w[INT TERM].each { trap(_1, "DEFAULT") }
        trap("TTIN") { Thread.new { @cli.handle_signal("TTIN") } }
        trap("TSTP") { warn "muster: TSTP has no effect; use `muster workers drain NAME`" }
      end
    end
  end
end
