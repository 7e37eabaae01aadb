# frozen_string_literal: true

require_relative "http"

module Muster
  # Keeps a lasting problem from flooding the log. It is safe to share between threads.
  # @api private
  class LogLimiter
    INTERVAL = 60 # seconds

    def initialize
      @lock = Mutex.new
      @muted = {}
    end

    # Runs the block at most once per INTERVAL for each topic.
    def limit(topic)
      @lock.synchronize do
        return if @muted[topic] && !@muted[topic].over?

        @muted[topic] = HTTP::Deadline.new(INTERVAL)
      end
      yield
    end
  end
end
