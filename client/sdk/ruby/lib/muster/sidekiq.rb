# frozen_string_literal: true

require_relative "require_logger"
require "sidekiq"
require_relative "../muster"
require_relative "sidekiq/checks"
require_relative "sidekiq/plugins"
require_relative "sidekiq/plugins/throttled"
require_relative "sidekiq/processes"
require_relative "sidekiq/redis_probe"

module Muster
  # Runs unchanged Sidekiq jobs. The application's own Sidekiq still builds and runs each job, and
  # decides on its retries; muster stores and delivers it. See docs/moving/sidekiq.md.
  module Sidekiq
    Checks.check_version

    autoload :Attempt, "#{__dir__}/sidekiq/attempt"
    autoload :MoveBack, "#{__dir__}/sidekiq/move_back"
    autoload :Schedules, "#{__dir__}/sidekiq/schedules"

    MAJOR = ::Sidekiq::VERSION.to_i
    BEFORE_6_5 = Gem::Version.new(::Sidekiq::VERSION) < Gem::Version.new("6.5")
    CONFIG = MAJOR >= 7 ? ::Sidekiq.default_configuration : ::Sidekiq
    UNDER_MUSTER = ::Sidekiq.server? ? ENV.key?("MUSTER_CHANNEL") : false

    class << self
      # Whether new jobs go to muster rather than to Redis, or to Sidekiq's test modes.
      def enabled?
        return false if Thread.current.thread_variable_get(:muster_on_redis)
        return false if defined?(::Sidekiq::Testing.enabled?) && ::Sidekiq::Testing.enabled?

        default = UNDER_MUSTER || Muster.fake? || environment != "test"
        Muster.config.read_env_flag("MUSTER_SIDEKIQ", default:)
      end

      # Within the block, this thread's new jobs and calls of Sidekiq's API go to Redis.
      def on_redis
        outer = Thread.current.thread_variable_get(:muster_on_redis)
        Thread.current.thread_variable_set(:muster_on_redis, true)
        yield
      ensure
        Thread.current.thread_variable_set(:muster_on_redis, outer)
      end

      # Whether this is a `sidekiq` command that takes its jobs from muster, or from Redis.
      def server? = UNDER_MUSTER
      def plain_server? = !UNDER_MUSTER && launcher
      def launcher = ::Sidekiq.server? && ::Sidekiq::CLI.instance.launcher

      def settings = BEFORE_6_5 ? ::Sidekiq.options : CONFIG

      def capsules
        return [] if MAJOR < 7

        [CONFIG.default_capsule] | CONFIG.capsules.values
      end

      def environment
        return ::Rails.env.to_s if defined?(::Rails.env)

        ENV.values_at("APP_ENV", "RAILS_ENV", "RACK_ENV").compact.first || "development"
      end
    end

    require_relative "sidekiq/envelope"
    require_relative "sidekiq/push"
    require_relative "sidekiq/api"
    require_relative "sidekiq/run"
    require_relative "sidekiq/web"
    require_relative "sidekiq/server" if UNDER_MUSTER
    require_relative "sidekiq/extra_process" if UNDER_MUSTER && ENV.key?("MUSTER_EXTRA_PROCESS")

    Plugins.on_load("Sidekiq::Scheduled::Poller") { |poller| poller.prepend(Processes::Poller) }
    Plugins.on_load("SidekiqUniqueJobs::Server") { Plugins::UniqueJobs.install } # its last class
    Muster.sidekiq = self
    Plugins.check if enabled?
    Checks.check_at_startup
  end
end
