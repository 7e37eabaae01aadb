# frozen_string_literal: true

module Muster
  class Outbox
    # Reads muster's response to a submit. Each answer is a Submitted or an HTTP::Failure.
    # @api private
    module Answers
      class << self
        def parse(text)
          lines = JSON.parse("[#{text.lines.join(",")}]", symbolize_names: true)
          lines.map { |line| parse_answer(line) }
        end

        def from_broker?(answers)
          answers.any? { |answer| answer.is_a?(Submitted) || answer.ends_outage? }
        end

        # Returns an answer for each of `count` jobs, or nil if there are too few or too many.
        def one_per_job(answers, count)
          last = answers.last
          answers.fill(last, answers.size...count) if error_applies_to_rest?(last)
          answers if answers.size == count
        end

        private

        def parse_answer(line)
          case line
          in { id: String => id }
            Submitted.new(id:, duplicate: line[:duplicate], watch_token: line[:watch_token],
                          batch_watch_token: line[:batch_watch_token])
          in { error: { code: String => code, message: String => message } }
            HTTP::Failure.from_error(code, message)
          end
        end

        # muster ends its response early only with an error that also applies to the later jobs.
        def error_applies_to_rest?(answer)
          return false unless answer.is_a?(HTTP::Failure)
          return false if answer.shard_away?

          answer.may_spool? || answer.code == "denied"
        end
      end
    end
  end
end
