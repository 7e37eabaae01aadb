# frozen_string_literal: true

require_relative "steps/tracker"
require_relative "steps/call"
require_relative "steps/collector"

module Muster
  # The durable steps of a job, as one run sees them. See docs/steps.md.
  #
  # A step that cannot return raises Halt, and the run ends as the step has decided, whatever the
  # handler does next. Threads may share this object, but only `run` may overlap another `run`.
  class Steps
    NAME = /\A[^\p{Cc}\u202a-\u202e\u2066-\u2069]+\z/ # as in proto/model/step.h
    MAX_NAME = 128 # bytes
    # The errors that a retry would meet again.
    REFUSALS = %w[invalid too_big key_conflict].freeze

    class << self
      def to_name(name)
        text = Options.to_text(name, "the name of a step").encode(Encoding::UTF_8)
        return text if text.bytesize <= MAX_NAME && text.match?(NAME)

        raise Error, "use a name of 1 to #{MAX_NAME} bytes without control characters"
      end

      # The Park for a wrong use of steps. muster's own messages already name the step.
      def misuse_error(name, problem)
        prefix = "step #{Values.to_utf8(name)}: "
        Park.new(prefix + problem.delete_prefix(prefix), code: "invalid_step")
      end
    end

    def initialize(run)
      @run = run
      @tracker = Tracker.new(run)
    end

    # Returns the block's value after JSON, once it is stored. Later runs skip the block, which gets
    # a key for other systems. Error number `attempts` is stored too, and raised as StepError.
    def run(name, attempts: nil, &work)
      perform_step(name, "run") do |row|
        raise Steps.misuse_error(name, "it needs a block") unless work
        unless attempts.nil? || (attempts.is_a?(Integer) && attempts.positive?)
          raise Steps.misuse_error(name, "attempts is #{attempts.inspect}; use 1 or more")
        end
        # A run does at least one step, so that the job advances even if each process is drained.
        raise Pause.new(release: true) if @worked && @run.draining?

        @worked = true
        run_and_store_work(row, attempts, &work)
      end
    end

    # Ends this run. The job continues here after `duration`.
    def sleep(name, duration)
      perform_step(name, "sleep") { write_row_with_timeout(_1, duration, "the time to sleep") }
      nil
    end

    # Returns the value of the signal of this name, or nil after the timeout.
    def wait(name, timeout: nil)
      perform_step(name, "wait") do |row|
        timeout ? write_row_with_timeout(row, timeout, "timeout") : write_row(row)
      end
    end

    # Returns the result of a new job, or raises StepError. `job` is a class, or a kind whose args
    # are the one argument. The options are those of `set`.
    def call(name, job, *args, **options)
      args = args.fetch(0, {}) unless job.is_a?(Class) || args.size > 1
      call_many(name, job, [args], **options).first
    end

    # As `call`, with a job for each element. Returns the results in the order of the list.
    def call_many(name, job, list, **options)
      perform_step(name, "call") do |row|
        call = park_if_refused(name) { Call.new(@run, job, list, options) }
        # The list of an earlier run may have had jobs.
        next write_row(row, state: "done", result: []) if call.empty? && !row[:origin]

        stored = write_row(row)
        park_if_refused(name) { call.submit(stored) } if stored[:state] == "open"
        stored
      end
    end

    # Run and Active Job call these two when the handler ends. Tracker describes them.
    def join_and_raise_ending = @tracker.join_and_raise_ending
    def close = @tracker.close

    private

    # Returns a step's result, or raises. If the step is open, the block gets its row, performs the
    # step, and returns the row as stored.
    def perform_step(name, type)
      row = @tracker.track_step(name, type) do |known|
        next known unless known[:state] == "open"

        @run.check_stop!
        stored = @run.interruptibly { yield known }
        stored[:state] == "open" ? raise(Pause.new(snooze: "#{stored[:left_ms]}ms")) : stored
      end
      row[:state] == "failed" ? raise(StepError.new(row[:name], **row[:error])) : row[:result]
    end

    def run_and_store_work(row, attempts, &work)
      start = Process.clock_gettime(Process::CLOCK_MONOTONIC, :millisecond)
      result, error = call_work(row[:name], &work)
      took_ms = Process.clock_gettime(Process::CLOCK_MONOTONIC, :millisecond) - start
      return write_row(row, state: "done", result:, took_ms:) unless error

      last = attempts && (row[:tries] + 1 >= attempts || error.is_a?(Park))
      stored = write_row(row, state: last ? "failed" : "open",
                              error: @run.error_code_and_message(error), took_ms:)
      stored[:state] == "open" ? raise(error) : stored
    end

    # Calls the step's block. Returns its value and nil, or nil and its error.
    def call_work(name)
      jumped = true
      result = yield "#{@run.id}/#{name}"
      jumped = false
      [result, nil]
    rescue Exception => e # rubocop:disable Lint/RescueException
      jumped = false
      @run.stop_reason || !@run.failure(e) ? raise : [nil, e]
    ensure
      # `return`, `break` and `throw` are refused, since a replay could not repeat them. A thread
      # that is being killed also leaves the block in this way.
      if jumped && Thread.current.status != "aborting"
        raise Steps.misuse_error(name, "return, break or throw has left its block; use next")
      end
    end

    # Stores a sleep or wait. A time that is computed again after its deadline is negative.
    def write_row_with_timeout(row, duration, what)
      duration = 0 if duration.is_a?(Numeric) && duration.to_f.negative?
      timeout_ms = park_if_refused(row[:name]) { Options.to_ms_text(duration, what).to_i }
      write_row(row, timeout_ms:)
    end

    # Returns the stored row, which need not be what was sent.
    def write_row(row, state: "open", **fields)
      name, type = row.values_at(:name, :type)
      stored = park_if_refused(name) do
        @run.check_storable(fields[:result], "the block's value")
        Muster.backend.write_step(@run, { name:, type:, state:, **fields })
      end
      @run.log("step #{name}: #{format_state_for_log(stored, fields[:took_ms])}")
      stored
    end

    def format_state_for_log(row, took_ms)
      return "#{row[:error] ? "failed" : "done"} after #{took_ms} ms" if took_ms

      row[:state] == "open" ? "waiting" : row[:state]
    end

    def park_if_refused(name)
      yield
    rescue Error => e
      REFUSALS.include?(e.code) ? raise(Steps.misuse_error(name, e.message)) : raise
    end
  end
end
