# frozen_string_literal: true

module Muster
  class Spool
    # Sends spooled lines. If a request is refused as a whole, it finds the lines that are to blame.
    class Sender
      # No firewall objects to this line, and muster web refuses it without asking a broker.
      HARMLESS_LINE = '{"kind":"","idempotency_key":"probe","args":null}'

      # The first failure that any other job would get too.
      def self.general_failure(answers) = answers.grep(HTTP::Failure).find(&:concerns_all_jobs?)

      def initialize(config, http, outbox)
        @config = config
        @http = http
        @outbox = outbox
      end

      # Returns an answer for each line.
      def call(lines)
        answers = nil
        @http.urls.size.times do
          @failovers = @http.failovers
          answers = send_to_one_url(lines)
          has_failed = Sender.general_failure(answers)
          @http.failovers = has_failed ? @failovers + 1 : @failovers
          break unless has_failed
        end
        answers
      end

      private

      def send_to_one_url(lines)
        answers = post(lines)
        return answers unless answers.first in HTTP::Failure => failure

        if failure.from_proxy? && failure.held?
          # A single line is sent again too, since the proxy may just have recovered.
          return send_halves(lines) if lets_other_jobs_through?

          failure.held = false
        elsif lines.size > 1 && (failure.status in 400 | 413)
          return send_halves(lines)
        end
        answers
      end

      def lets_other_jobs_through? = post([HARMLESS_LINE]).grep(HTTP::Failure).any?(&:refused?)

      def send_halves(lines)
        lines.each_slice((lines.size + 1) / 2).reduce([]) do |answers, half|
          failure = Sender.general_failure(answers)
          next answers + ([failure] * half.size) if failure

          answers + (half.one? ? post(half) : send_to_one_url(half))
        end
      end

      def post(lines)
        @http.failovers = @failovers # a failed request has moved on to the next URL
        @outbox.post(lines, HTTP::SingleTry.new(@config.timeout), temporary: false)
      end
    end
  end
end
