# frozen_string_literal: true

require_relative "outbox/answers"
require_relative "outbox/entry"

module Muster
  # Sends submits until they are confirmed. It has no thread: the callers take turns, and each
  # sends all that waits, so submits that are made during a request share the next one.
  # @api private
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
      while rest.any?
        count = entries_for_one_request(rest).size
        parts << rest.shift(count)
      end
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
      @outage.record_failure(failure, deadline) if failure
      failure
    ensure
      remove_waiting(entries)
      end_turn(entries)
    end

    # Sends lines of JSON once. Returns an answer for each.
    def post(jobs, deadline, temporary:)
      route = jobs.one? ? "/v1/jobs?" : "/v1/jobs/bulk?watch_tokens=true&"
      path = "#{route}temporary_key=#{temporary}"

      @http.request("POST", path, deadline, body: jobs.join("\n")) do |text|
        answers = Answers.parse(text)
        @outage.record_answer if Answers.from_broker?(answers)
        Answers.one_per_job(answers, jobs.size)
      end
    rescue HTTP::Failure => e
      @outage.record_answer if e.ends_outage?
      [e] * jobs.size
    end

    private

    # A caller that gives up keeps its turn until its jobs are removed, or the next would send them.
    def send_until_done(entries, deadline, wait_for_shards)
      loop do
        has_turn = wait_for_turn(entries, deadline)
        failure = has_turn ? send_next_request(entries, deadline) : overdue
        return if done?(entries, wait_for_shards)
        return failure if failure && deadline.nearly_over?

        end_turn(entries) unless deadline.single_try?
        return failure if failure && !deadline.pause_and_retry?(@http.urls.size)
      end
    end

    def done?(entries, wait_for_shards)
      return entries.all?(&:outcome) if wait_for_shards

      entries.all? { |entry| entry.outcome || entry.waits_for_shard? }
    end

    # Returns true when the caller may send, or nil once others have settled its entries or used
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
      return @failure if @failure

      HTTP::Failure.from_error("unreachable", "no response from #{@http.urls.join(",")}")
    end

    def end_turn(entries)
      @lock.synchronize do
        @turn_ended.broadcast if @turns.first.equal?(entries)
        @turns.delete_if { |turn| turn.equal?(entries) }
      end
    end

    def add_waiting(entries)
      @lock.synchronize do
        entries.each { |entry| @waiting[entry] = entries }
      end
    end

    def remove_waiting(entries)
      @lock.synchronize do
        entries&.each { |entry| @waiting.delete(entry) }
      end
    end

    # Sends one request with what all callers have queued. Returns a failure after which to pause
    # and try again, or nil.
    def send_next_request(own, deadline)
      return @failure if @failure && deadline.nearly_over?

      add_waiting(own)
      entries = take_next_entries
      answers = post_entries(entries, deadline)
      entries.zip(answers) { |entry, answer| entry.record_answer(answer) }

      @failure = answers.grep(HTTP::Failure).find(&:temporary)
      return unless @failure

      moved = renew_keys(entries)
      dequeue_for_shard(entries)
      @failure if moved.empty? # new keys need no pause
    end

    # Returns the entries for the next request. They are in doubt until its answer says otherwise.
    def take_next_entries
      # Without a broker, probe with one job: it is refused at once, while a bulk request would wait
      # and end in doubt.
      limit = @failure&.code == "no_broker" ? 1 : MAX_LINES

      @lock.synchronize do
        unsettled = @waiting.keys.reject(&:outcome)
        entries = Outbox.entries_for_one_request(unsettled, limit)
        entries.each { |entry| entry.doubts += 1 }
      end
    end

    # Entries that wait for a shard leave the queue, so they do not fill others' requests.
    def dequeue_for_shard(entries)
      pinned = entries.select { |entry| entry.failure&.shard_away? && !entry.may_change_shard? }
      pinned.each { |entry| remove_waiting(@waiting[entry]) }
    end

    # Returns the entries that have new keys. One whose caller has given up may be in a file by now.
    def renew_keys(entries)
      @lock.synchronize do
        movable = entries.select { |entry| entry.may_change_shard? && @waiting.key?(entry) }
        movable.each { |entry| entry.renew_key(@next_key.call) }
      end
    end

    def post_entries(entries, deadline)
      post(entries.map(&:line), deadline, temporary: entries.first.temporary?)
    end
  end
end
