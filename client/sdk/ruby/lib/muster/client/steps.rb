# frozen_string_literal: true

module Muster
  class Client
    # The requests behind Muster::Steps and signals. All of them are safe to repeat.
    # @api private
    module Steps
      # The error codes of a muster web or a broker that is too old for steps.
      UNSUPPORTED = ["not_found", *HTTP::Failure::TOO_OLD].freeze

      def read_step_rows(run)
        answer = post_with_run_token(run, "replay", "steps", {})
        answer["steps"].map { |json| parse_step(json) }
      end

      def write_step(run, fields)
        answer = post_with_run_token(run, "steps", "state", fields)
        parse_step(answer)
      end

      # Returns whether the job already had this signal.
      def send_signal(id, fields)
        body = JSON.generate(fields)
        answer = fetch_json("POST", "#{job_path(id)}/signals", "duplicate", body:)
        answer["duplicate"]
      end

      private

      # Repeats the request while muster is away, until the run is stopped.
      def post_with_run_token(run, route, expected, fields)
        pauses = HTTP::Deadline.new(Float::INFINITY)
        path = "#{job_path(run.id)}/#{route}"

        begin
          deadline = HTTP::Deadline.new(@config.timeout)
          body = JSON.generate({ token: run.token, **fields })
          @http.request("POST", path, deadline, body:) do |text|
            parse_json_with_key(text, expected)
          end
        rescue HTTP::Failure => e
          raise too_old_error(e) if UNSUPPORTED.include?(e.code)

          # The run is outdated or cancelled, which error trackers must not take for a failure.
          run.stop("abandon") if e.code == "wrong_state" && !run.stop_reason
          run.check_stop!
          retry if e.temporary && pauses.pause_and_retry?(@http.urls.size)
          raise e.to_error, cause: e.cause
        end
      end

      def too_old_error(failure)
        Error.new("muster web or the broker is too old to support steps " \
                  "(#{failure.message}); upgrade both", code: failure.code)
      end

      def parse_step(json)
        row = json.transform_keys(&:to_sym)
        row[:error] = row[:error]&.transform_keys(&:to_sym)
        row
      end
    end
  end
end
