# frozen_string_literal: true

module Muster
  # Sends submits until they are confirmed. It has no thread: the callers take turns, and each
  # sends all that waits, so submits that are made during a request share the next one.
  class Outbox
    MAX_LINES = 1000
    MAX_BYTES = 1 << 20 # small for muster web, and for nginx's default

    # `doubts` counts the requests that may have stored the job.
    Entry = Struct.new(:key, :line, :unique, :doubts, :outcome) do
      def give_up(reason)
        self.outcome ||= SubmitError.new(reason, idempotency_key: key, may_exist: doubts.positive?)
      end
    end

    # The keys of one request are all temporary, or none is.
    def initialize(http, temporary:)
      @http = http
      @temporary = temporary
      @waiting = {}.compare_by_identity
      @lock = Mutex.new
      @turn = Mutex.new
    end

    # Gives the entries their outcomes, in order. If `timeout` passes without that, it stops and
    # returns the reason.
    def deliver(entries, timeout)
      until entries.empty?
        part = one_request(entries)
        failure = await(part, HTTP::Deadline.new(timeout))
        return failure if failure

        entries = entries.drop(part.size)
      end
    end

    private

    def one_request(entries, limit = MAX_LINES)
      bytes = 0
      fitting = entries.first(limit).take_while do |entry|
        bytes += entry.line.bytesize + 1
        bytes <= MAX_BYTES
      end
      fitting.empty? ? entries.first(1) : fitting
    end

    def await(entries, deadline)
      @lock.synchronize { entries.each { @waiting[_1] = true } }
      until entries.all?(&:outcome)
        failure = @turn.synchronize { take_turn(deadline) unless entries.all?(&:outcome) }
        return failure if failure && !deadline.retry?(@http.urls.size)
      end
    ensure
      @lock.synchronize { entries.each { @waiting.delete(_1) } }
    end

    # Returns a failure after which to try again, or nil.
    def take_turn(deadline)
      return @failure if @failure && deadline.over?

      # Without a broker, one job is refused at once, while many would wait and end in doubt.
      limit = @failure&.code == "no_broker" ? 1 : MAX_LINES
      entries = @lock.synchronize do
        one_request(@waiting.keys.reject(&:outcome), limit).each { _1.doubts += 1 }
      end
      answers = post(entries, deadline)
      entries.each_with_index { |entry, i| settle(entry, answers[i] || answers.last) }
      @failure = answers.grep(HTTP::Failure).find(&:temporary)
    end

    def post(entries, deadline)
      path = "/v1/jobs#{entries.one? ? "?" : "/bulk?watch_tokens=true&"}temporary_key=#{@temporary}"
      @http.request("POST", path, deadline, body: entries.map(&:line).join("\n")) do |text|
        answers = text.lines.map { read(_1) }
        answers if answers.size == entries.size || ends_early?(answers.last)
      end
    rescue HTTP::Failure => e
      [e]
    end

    # muster ends its answer early only with an error that holds for the rest.
    def ends_early?(last) = last.is_a?(HTTP::Failure) && (last.temporary || last.code == "denied")

    def read(line)
      case JSON.parse(line, symbolize_names: true)
      in { id: String } => job then Submitted.new(**job.slice(*Submitted.members))
      in { error: { code: String => code, message: String => message } }
        HTTP::Failure.reported(code, message)
      end
    end

    def settle(entry, answer)
      if answer.is_a?(Submitted)
        answer.idempotency_key = entry.key
        answer.duplicate = false if @temporary && !entry.unique # it met our own earlier try
        entry.outcome = answer
      else
        entry.doubts -= 1 unless answer.unsure
        entry.give_up(answer) unless answer.temporary
      end
    end
  end
end
