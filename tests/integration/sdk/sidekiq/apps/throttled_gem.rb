# frozen_string_literal: true

require "sidekiq"

module Sidekiq
  # A stand-in for the parts of sidekiq-throttled that muster calls. It runs one job for each key.
  module Throttled
    VERSION = ENV.fetch("THROTTLED_VERSION", "2.0.0")
    STRATEGIES = {} # rubocop:disable Style/MutableConstant
    Message = Struct.new(:payload) { def job_args = payload["args"] }

    @config = Struct.new(:cooldown_period, :cooldown_threshold).new(1.0, 100)

    # A concurrency limit of 1.
    class Strategy
      attr_reader :requeue_with

      def initialize(name:, key_suffix: nil, requeue_with: :enqueue, to: nil)
        @name = name
        @key_suffix = key_suffix
        @requeue_with = requeue_with
        @to = to
      end

      def dynamic? = !@key_suffix.nil?
      def key(args) = "#{@name}:#{@key_suffix&.call(*args)}"
      def calc_target_queue(work) = @to || work.queue
      def retry_in(_work) = 3600

      def throttled?(jid, *args)
        holder = Sidekiq.redis do |redis|
          redis.hsetnx("holders", key(args), jid)
          redis.hget("holders", key(args))
        end
        note("throttled", @name) unless holder == jid
        holder != jid
      end

      def finalize!(*args) = Sidekiq.redis { _1.hdel("holders", key(args)) }
    end

    # Finds strategies by the name of their class.
    module Registry
      def self.add(name, **options) = STRATEGIES[name] = Strategy.new(name:, **options)
      def self.get(name) = STRATEGIES[name]
    end
  end
end
