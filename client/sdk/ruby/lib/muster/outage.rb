# frozen_string_literal: true

module Muster
  # Remembers that muster has taken no jobs for a whole timeout. Later submits then fail fast,
  # instead of each holding a thread of the web server for as long.
  # @api private
  class Outage
    TRY = 0.5 # seconds
    QUIET = 300 # seconds without a failed submit, after which an outage is forgotten

    # The submit that began an outage had `waited` so many seconds. `expiry` is a Deadline.
    Record = Struct.new(:waited, :expiry)

    def initialize(config, http)
      @config = config
      @http = http
      @by_url = {}
      @answered_at = -Float::INFINITY
    end

    def active?
      record = @by_url[@config.url]
      return false unless record

      record.waited >= @config.timeout && !record.expiry.over?
    end

    # The time for the next request of a submit.
    def deadline
      return HTTP::Deadline.new(@config.timeout) if Muster.in_handler? || !@config.fail_fast
      return single_try(TRY) if active?

      HTTP::Deadline.new(@config.timeout) { active? }
    end

    def single_try(seconds)
      seconds = TRY if active?
      HTTP::SingleTry.new([seconds, @config.timeout].min)
    end

    def record_answer
      @answered_at = HTTP::Deadline.now
      @by_url.delete(@config.url) if @by_url.any?
    end

    # Notes that a submit has given up.
    def record_failure(failure, deadline)
      return unless failure.outage? && @answered_at < deadline.start

      waited = seconds_waited(deadline)
      return unless waited

      @by_url[@config.url] = Record.new(waited, HTTP::Deadline.new(QUIET))
      probe if deadline.single_try? && failure.code == "unreachable"
    end

    private

    # muster may be back, but too slow for a single try. This gives it the whole timeout.
    def probe
      return if @probe&.alive?

      @probe = Thread.new do
        deadline = HTTP::Deadline.new(@config.timeout)
        reply = @http.exchange_with_failover("GET", "/readyz", deadline)
        record_answer if reply.body&.include?('"ready":true')
      rescue Error
        nil # the next failed submit asks again
      end
    end

    # The wait to record, or nil. A single try prolongs an outage, but does not begin one.
    def seconds_waited(deadline)
      if active?
        @by_url[@config.url]&.waited # another thread may just have ended the outage
      elsif !deadline.single_try?
        deadline.seconds
      end
    end
  end
end
