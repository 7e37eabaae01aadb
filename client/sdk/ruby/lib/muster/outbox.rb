# frozen_string_literal: true

module Muster
  # Sends submits until they are confirmed. It has no thread: the callers take turns, and each
  # sends all that waits, so submits that are made during a request share the next one.
  class Outbox
    MAX_LINES = 1000
    MAX_BYTES = 1 << 20 # small for muster web, and for nginx's default

    # A `grouped` job belongs to the lowest of several shards, whatever its key. `doubts` counts the
    # requests that may have stored the job. `away`: none has, and its broker does not answer.
    Entry = Struct.new(:key, :line, :temporary, :unique, :grouped, :doubts, :away, :outcome) do
      def give_up(reason)
        self.outcome ||= SubmitError.new(reason, idempotency_key: key, may_exist: doubts.positive?)
      end

      def movable? = away && temporary && !grouped

      # Another generated key may lead to another broker.
      def renew_key(other)
        self.line = line.sub(key, other)
        self.key = other
      end
    end

    def self.one_request(entries, limit = MAX_LINES)
      bytes = 0
      fitting = entries.first(limit).take_while do |entry|
        bytes += entry.line.bytesize + 1
        bytes <= MAX_BYTES
      end
      fitting.empty? ? entries.first(1) : fitting
    end

    # The keys of its entries are all temporary, or none is. `next_key` generates one.
    def initialize(http, next_key)
      @http = http
      @next_key = next_key
      @waiting = {}.compare_by_identity # each entry, with all those of its caller
      @lock = Mutex.new
      @turn = Mutex.new
    end

    # Gives the entries of one request their outcomes; unless `patient`, not those that only wait
    # for a shard. Returns the reason if the deadline passes.
    def deliver(entries, deadline, patient:)
      add(entries)
      loop do
        failure = @turn.synchronize { take_turn(entries, deadline) unless entries.all?(&:outcome) }
        return if entries.all? { _1.outcome || (!patient && _1.away && !_1.movable?) }
        return failure if failure && !deadline.retry?(@http.urls.size)
      end
    ensure
      remove(entries)
    end

    private

    def add(entries) = @lock.synchronize { entries.each { @waiting[_1] = entries } }
    def remove(entries) = @lock.synchronize { entries&.each { @waiting.delete(_1) } }

    # Returns a failure after which to pause and try again, or nil.
    def take_turn(own, deadline)
      return @failure if @failure && deadline.over?

      add(own)
      # Without a broker, one job is refused at once, while many would wait and end in doubt.
      limit = @failure&.code == "no_broker" ? 1 : MAX_LINES
      entries = @lock.synchronize do
        Outbox.one_request(@waiting.keys.reject(&:outcome), limit).each { _1.doubts += 1 }
      end
      answers = post(entries, deadline)
      entries.each_with_index { |entry, i| settle(entry, answers[i] || answers.last) }
      @failure = answers.grep(HTTP::Failure).find(&:temporary)
      @failure if entries.select(&:movable?).each { _1.renew_key(@next_key.call) }.empty?
    end

    def post(entries, deadline)
      path = "/v1/jobs#{entries.one? ? "?" : "/bulk?watch_tokens=true&"}" \
             "temporary_key=#{entries.first.temporary}"
      @http.request("POST", path, deadline, body: entries.map(&:line).join("\n")) do |text|
        lines = JSON.parse("[#{text.lines.join(",")}]", symbolize_names: true)
        answers = lines.map { read(_1) }
        answers if answers.size == entries.size || ends_early?(answers.last)
      end
    rescue HTTP::Failure => e
      [e]
    end

    # muster ends its answer early only with an error that holds for the rest.
    def ends_early?(last)
      last.is_a?(HTTP::Failure) && !last.away? && (last.temporary || last.code == "denied")
    end

    def read(line)
      case line
      in { id: String => id }
        Submitted.new(id:, duplicate: line[:duplicate], watch_token: line[:watch_token],
                      batch_watch_token: line[:batch_watch_token])
      in { error: { code: String => code, message: String => message } }
        HTTP::Failure.reported(code, message)
      end
    end

    def settle(entry, answer)
      entry.away = false
      if answer.is_a?(Submitted)
        answer.idempotency_key = entry.key
        answer.duplicate = false if entry.temporary && !entry.unique # it met our own earlier try
        entry.outcome = answer
      else
        entry.doubts -= 1 unless answer.unsure
        entry.away = answer.away? && entry.doubts.zero?
        # Only their caller sends these again, so that they leave room in the others' requests.
        remove(@waiting[entry]) if answer.away? && !entry.movable?
        entry.give_up(answer) unless answer.temporary
      end
    end
  end
end
