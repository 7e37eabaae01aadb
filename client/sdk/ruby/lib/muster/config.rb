# frozen_string_literal: true

module Muster
  # The settings of the library. docs/reference/ruby.md explains them.
  class Config
    DEFAULT_URL = "http://127.0.0.1:7680"
    TIMEOUTS = (0.001..300) # a retry must come while muster remembers the generated key
    FLAGS = { "true" => true, "1" => true, "yes" => true, "on" => true,
              "false" => false, "0" => false, "no" => false, "off" => false }.freeze

    attr_accessor :slots, :queues, :hooks, :sql_database
    attr_reader :timeout, :queue_slots, :spool, :spool_max_files, :spool_max_bytes
    attr_writer :url, :token

    def initialize
      @timeout = 10
      @slots = 10
      @queue_slots = {}.freeze
      @hooks = []
      @spool = true
      @spool_max_files = 100_000
      @spool_max_bytes = 1 << 30
    end

    def url = @url || read_env("MUSTER_URL") || DEFAULT_URL
    def token = @token || read_env("MUSTER_API_TOKEN") || read_env("MUSTER_TOKEN")

    # Keeps the token out of logs and error messages.
    def inspect = "#<#{self.class}>"

    def timeout=(duration)
      seconds = Options.to_seconds(duration, "timeout")
      raise Error, "timeout must be between 1ms and 5m" unless TIMEOUTS.cover?(seconds)

      @timeout = seconds
    end

    def fail_fast = @fail_fast.nil? ? read_env_flag("MUSTER_FAIL_FAST") : @fail_fast

    def fail_fast=(flag)
      @fail_fast = Options.to_flag(flag, "fail_fast")
    end

    def spool_dir
      return @spool_dir if defined?(@spool_dir) # also nil, which overrides the variable

      read_env("MUSTER_SPOOL")&.then { @spool_dir = File.expand_path(_1) }
    end

    def spool_dir=(path)
      @spool_dir = (File.expand_path(path) if path && !path.to_s.empty?)
    rescue TypeError, ArgumentError
      raise Error, "spool_dir must be a directory path, got #{path.inspect}"
    end

    def spool=(mode)
      @spool = Options.to_spool_mode(mode, "spool")
    end

    def spool_max_files=(limit)
      @spool_max_files = check_limit(limit, "spool_max_files")
    end

    def spool_max_bytes=(limit)
      @spool_max_bytes = check_limit(limit, "spool_max_bytes")
    end

    def queue_slots=(slots)
      unless slots.is_a?(Hash) && slots.values.all? { _1.is_a?(Integer) && _1.positive? }
        raise Error, "queue_slots must map queue names to positive integers, " \
                     "such as { video: 1 }, got #{slots.inspect}"
      end

      @queue_slots = slots.transform_keys { Options.to_name(_1, "the queue name") }.freeze
    end

    # Calls the block within the hooks that have this method; the first is the outermost.
    def within_hooks(method, subject, &action)
      return yield if hooks.empty?

      hooks.select { _1.respond_to?(method) }.reverse.reduce(action) do |inner, hook|
        proc do
          result = nil
          hook.public_send(method, subject) { result = inner.call }
          result
        end
      end.call
    end

    def read_env_flag(name, default: true)
      text = read_env(name) or return default
      Options.to_flag(FLAGS.fetch(text.b.downcase) { _1 }, name)
    end

    private

    def check_limit(limit, name)
      return limit if limit.is_a?(Integer) && limit.positive?

      raise Error, "#{name} must be a positive integer, got #{limit.inspect}"
    end

    def read_env(name) = ENV.fetch(name, nil)&.then { _1 unless _1.empty? }
  end
end
