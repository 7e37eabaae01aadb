# frozen_string_literal: true

require_relative "outbox/entry"

module Muster
  # Sends submits until they are confirmed. It has no thread: the callers take turns, and each
  # sends all that waits, so submits that are made during a request share the next one.
  class Outbox
    MAX_LINES = 1000
    MAX_BYTES = 1 << 20 # small for muster web, and for nginx's default

    # Returns as many of the first entries as fit into one request, and at least one.
    def self.entries_for_one_request(entries, limit = MAX_LINES)
      bytes = 0
      fitting = entries.first(limit).take_while do |entry|
        bytes += entry.line.bytesize + 1
        bytes <= MAX_BYTES
      end
      fitting.empty? ? entries.first(1) : fitting
    end

    # Splits entries into those of one request each.
    def self.requests(entries)
      return [entries] if entries.one?

      rest = entries.dup
      parts = []
      parts << rest.shift(entries_for_one_request(rest).size) while rest.any?
      parts
    end

    # An outbox holds either temporary keys or lasting ones. `next_key` generates one.
    def initialize(http, outage, next_key)
      @http = http
      @outage = outage
      @next_key = next_key
      @waiting = {}.compare_by_identity # maps each entry to all entries of its caller
      @lock = Mutex.new
      @turns = [] # the entries of each caller that wants to send; the first one may
      @turn_ended = ConditionVariable.new
    end

    # Sends the entries until they have outcomes. Without `wait_for_shards`, it returns when all
    # that remain wait for a shard. Returns the last failure if the deadline passes.
    def deliver(entries, deadline, wait_for_shards:)
      add_waiting(entries)
      failure = send_until_done(entries, deadline, wait_for_shards)
      failure&.tap { @outage.record_failure(failure, deadline) }
    ensure
      remove_waiting(entries)
      end_turn(entries)
    end

    # Sends lines of JSON once. Returns an answer for each.
    def post(jobs, deadline, temporary:)
      path = "/v1/jobs#{jobs.one? ? "?" : "/bulk?watch_tokens=true&"}temporary_key=#{temporary}"
      @http.request("POST", path, deadline, body: jobs.join("\n")) do |text|
        lines = JSON.parse("[#{text.lines.join(",")}]", symbolize_names: true)
        answers = lines.map { parse_answer(_1) }
        @outage.record_answer if answers.any? { _1.is_a?(Submitted) || _1.ends_outage? }
        answers.fill(answers.last, answers.size...jobs.size) if error_applies_to_rest?(answers.last)
        answers if answers.size == jobs.size
      end
    rescue HTTP::Failure => e
      @outage.record_answer if e.ends_outage?
      [e] * jobs.size
    end

    private

    # A caller that gives up keeps its turn until its jobs are removed, or the next would send them.
    def send_until_done(entries, deadline, wait_for_shards)
      loop do
        failure = wait_for_turn(entries, deadline) ? send_next_request(entries, deadline) : overdue
        return if entries.all? { _1.outcome || (!wait_for_shards && _1.waits_for_shard?) }
        return failure if failure && deadline.nearly_over?

        end_turn(entries) unless deadline.single_try?
        return failure if failure && !deadline.pause_and_retry?(@http.urls.size)
      end
    end

    # Returns true when the caller may send, or false once others have settled its entries or used
    # up its time. A Mutex would not do: a thread that submits in a loop takes it again before any
    # other wakes up.
    def wait_for_turn(entries, deadline)
      @lock.synchronize do
        @turns << entries
        until entries.all?(&:outcome)
          break true if @turns.first.equal?(entries)
          break if deadline.over?

          @turn_ended.wait(@lock, deadline.seconds_left)
        end
      end
    end

    # The failure of a caller whose time has passed during the request of another.
    def overdue
      @failure || HTTP::Failure.from_error("unreachable", "no answer from #{@http.urls.join(",")}")
    end

    def end_turn(entries)
      @lock.synchronize do
        @turn_ended.broadcast if @turns.first.equal?(entries)
        @turns.delete_if { _1.equal?(entries) }
      end
    end

    def add_waiting(entries) = @lock.synchronize { entries.each { @waiting[_1] = entries } }
    def remove_waiting(entries) = @lock.synchronize { entries&.each { @waiting.delete(_1) } }

    # Sends one request with what all callers have queued. Returns a failure after which to pause
    # and try again, or nil.
    def send_next_request(own, deadline)
      return @failure if @failure && deadline.nearly_over?

      add_waiting(own)
      # Without a broker, probe with one job: it is refused at once, while a bulk request would wait
      # and end in doubt.
      limit = @failure&.code == "no_broker" ? 1 : MAX_LINES
      entries = @lock.synchronize do
        unsettled = @waiting.keys.reject(&:outcome)
        Outbox.entries_for_one_request(unsettled, limit).each { _1.doubts += 1 }
      end
      answers = post_entries(entries, deadline)
      entries.zip(answers) { |entry, answer| apply_answer(entry, answer) }
      @failure = answers.grep(HTTP::Failure).find(&:temporary)
      return unless @failure

      moved = renew_keys(entries)
      dequeue_for_shard(entries)
      @failure if moved.empty? # new keys need no pause
    end

    # Entries that wait for a shard leave the queue, so they do not fill others' requests.
    def dequeue_for_shard(entries)
      pinned = entries.select { _1.failure&.shard_away? && !_1.may_change_shard? }
      pinned.each { remove_waiting(@waiting[_1]) }
    end

    # Returns the entries that have new keys. One whose caller has given up may be in a file by now.
    def renew_keys(entries)
      @lock.synchronize do
        movable = entries.select { _1.may_change_shard? && @waiting.key?(_1) }
        movable.each { _1.renew_key(@next_key.call) }
      end
    end

    def post_entries(entries, deadline)
      post(entries.map(&:line), deadline, temporary: entries.first.temporary)
    end

    # muster ends its answer early only with an error that holds for the rest.
    def error_applies_to_rest?(last)
      last.is_a?(HTTP::Failure) && !last.shard_away? && (last.may_spool? || last.code == "denied")
    end

    def parse_answer(line)
      case line
      in { id: String => id }
        Submitted.new(id:, duplicate: line[:duplicate], watch_token: line[:watch_token],
                      batch_watch_token: line[:batch_watch_token])
      in { error: { code: String => code, message: String => message } }
        HTTP::Failure.from_error(code, message)
      end
    end

    def apply_answer(entry, answer)
      entry.away = false
      entry.failure = nil
      if answer.is_a?(Submitted)
        answer.idempotency_key = entry.key
        # Without such a key, the original can only be our own earlier try.
        answer.duplicate &&= entry.submission.options.values_at(:idempotency_key, :unique_key).any?
        entry.outcome = answer
      else
        entry.doubts -= 1 unless answer.in_doubt
        entry.failure = answer
        entry.away = answer.shard_away? && entry.doubts.zero?
        entry.fail_unless_settled(answer) unless answer.temporary
      end
    end
  end
end
