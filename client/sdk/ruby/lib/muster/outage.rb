# frozen_string_literal: true

module Muster
  # Remembers that muster has taken no jobs for a whole timeout. Later submits then fail fast,
  # instead of each holding a thread of the web server for as long.
  class Outage
    TRY = 0.5 # seconds
    QUIET = 300 # seconds without a failed submit, after which an outage is forgotten

    def initialize(config, http)
      @config = config
      @http = http
      @by_url = {}
      @answered_at = -Float::INFINITY
    end

    def active?
      waited, quiet = @by_url[@config.url]
      waited && waited >= @config.timeout && !quiet.over?
    end

    # The time for the next request of a submit.
    def deadline
      return HTTP::Deadline.new(@config.timeout) if Muster.in_handler? || !@config.fail_fast

      active? ? single_try(TRY) : HTTP::Deadline.new(@config.timeout) { active? }
    end

    def single_try(seconds) = HTTP::SingleTry.new([active? ? TRY : seconds, @config.timeout].min)

    def record_answer
      @answered_at = HTTP::Deadline.now
      @by_url.delete(@config.url) if @by_url.any?
    end

    # Notes that a submit has given up. A single try prolongs an outage, but begins none.
    def record_failure(failure, deadline)
      return unless failure.outage? && @answered_at < deadline.start

      waited = active? ? @by_url.dig(@config.url, 0) : !deadline.single_try? && deadline.seconds
      @by_url[@config.url] = [waited, HTTP::Deadline.new(QUIET)] if waited
      probe if waited && deadline.single_try? && failure.code == "unreachable" && !@probe&.alive?
    end

    private

    # muster may be back, but too slow for a single try. This gives it the whole timeout.
    def probe
      @probe = Thread.new do
        reply = @http.exchange_with_failover("GET", "/readyz", HTTP::Deadline.new(@config.timeout))
        record_answer if reply.body&.include?('"ready":true')
      rescue Error
        nil # the next failed submit asks again
      end
    end
  end
end
