# frozen_string_literal: true

require_relative "steps/tracker"
require_relative "steps/call"
require_relative "steps/collector"
require_relative "steps/conversion"
require_relative "steps/giving_up"
require_relative "steps/order"
require_relative "steps/rules"
require_relative "steps/tries"

module Muster
  # The durable steps of a job, as one run sees them. See docs/steps.md.
  #
  # A step that cannot return raises Halt, and the run ends as the step has decided, whatever the
  # handler does next. Threads may share this object, but only `run` may overlap another `run`.
  class Steps
    include GivingUp
    include Tries

    KEYS_ROW = "muster.keys" # left by `muster retry --new-keys`; no handler reaches it
    # The errors that a retry would meet again.
    REFUSALS = %w[invalid too_big key_conflict].freeze
    # The error codes by which a row tells later runs and the broker what became of a `run`.
    CODES = %w[muster.given_up muster.unstored muster.trying muster.last_try].freeze
    GIVEN_UP, UNSTORED, TRYING, LAST_TRY = CODES
    TRY_CODES = [TRYING, LAST_TRY].freeze

    class << self
      def given_up?(row) = row[:state] == "open" && row.dig(:error, :code) == GIVEN_UP

      # The Park for a wrong use of steps. muster's own messages already name the step.
      def misuse_error(name, problem)
        prefix = "step #{Values.to_utf8(name)}: "
        Park.new(prefix + problem.delete_prefix(prefix), code: "invalid_step")
      end

      def park_if_refused(name)
        yield
      rescue Error => e
        REFUSALS.include?(e.code) ? raise(misuse_error(name, e.message)) : raise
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
        raise_again(row) if Steps.given_up?(row)
        raise Steps.misuse_error(name, "a block is required") unless work

        unless attempts.nil? || (attempts.is_a?(Integer) && attempts.positive?)
          raise Steps.misuse_error(name,
                                   "the attempts option must be a positive integer, " \
                                   "got #{attempts.inspect}")
        end
        # A run does at least one step, so that the job advances even if each process is drained.
        raise Pause.new(release: true) if @worked && @run.draining?

        @worked = true
        run_and_store_work(row, attempts, &work)
      end
    end

    # Ends this run. The job continues here after `duration`, which may also be a Time.
    def sleep(name, duration)
      duration = duration.to_time - Time.now if duration in Time | DateTime
      perform_step(name, "sleep") do |row|
        write_row(row, **timeout_of(row, duration, "the sleep duration"))
      end
      nil
    end

    # Returns the value of the signal, by default that of the step's name, or nil after the timeout.
    def wait(name, signal: nil, timeout: nil)
      return wait_any(name, [signal], timeout:)&.last if signal

      perform_step(name, "wait") { write_row(_1, **timeout_of(_1, timeout)) }
    end

    # Returns the name and the value of the first of these signals, or nil after the timeout.
    def wait_any(name, signals, timeout: nil)
      # A signal is stored as a step, so it cannot share its name with the wait.
      name = "#{name} (wait)" if Array(signals).map(&:to_s).include?(name.to_s)
      value = perform_step(name, "wait") do |row|
        names = Steps.park_if_refused(name) { Array(signals).map { StepName.check(_1) } }
        unless names.size in 1..16
          raise Steps.misuse_error(name, "the signals option must be a list of 1 to 16 names")
        end

        write_row(row, signals: names, **timeout_of(row, timeout))
      end
      row = @tracker.row(name)
      [row.dig(:signals, 0) || row[:name], value] if row[:state] == "done"
    end

    # Returns the result of a new job, or raises StepError. `job` is a class, or a kind whose args
    # are the one argument. The options are `timeout`, `if_failed` and those of `set`.
    def call(name, job, *args, **options)
      args = args.fetch(0, {}) unless job.is_a?(Class) || args.size > 1
      call_many(name, job, [args], **options).first
    end

    # As `call`, with a job for each element. Returns the results in the order of the list.
    def call_many(name, job, list, **options)
      call_all(name, list.is_a?(Enumerable) ? list.lazy.map { [job, _1] } : list, **options)
    end

    # As `call_many`, with elements [job, args] or [job, args, options].
    def call_all(name, jobs, timeout: nil, if_failed: :wait, **options)
      results = perform_step(name, "call") do |row|
        call = Steps.park_if_refused(name) { Call.new(@run, jobs, if_failed.to_s, options) }
        # The list of an earlier run may have had jobs.
        next write_row(row, state: "done", result: []) if call.empty? && !row[:origin]

        Steps.park_if_refused(name) { call.submit { write_row(row, **timeout_of(row, timeout)) } }
      end
      if_failed.to_s == "return" ? results.map { Call.outcome(name, _1) } : results
    end

    # Run and Active Job call these two when the handler ends. Tracker describes them.
    def join_and_raise_ending = @tracker.join_and_raise_ending
    def close = @tracker.close

    private

    # Returns a step's result, or raises. If the step is open, the block gets its row, performs the
    # step, and returns the row as stored.
    def perform_step(name, type)
      row = @tracker.track_step(name, type) do |known|
        if known[:state] == "open"
          @run.check_stop!
          give_up_failed_steps
          known.merge!(@run.interruptibly { yield known })
        end
        raise Pause.new(snooze: "#{known[:left_ms]}ms") if known[:state] == "open"

        Call.time_out(@run, known) if known in { type: "call", state: "timeout" }
      end
      value_of(row)
    end

    def value_of(row)
      return row[:result] unless row[:state] == "failed"
      return Unstored.new(row) if row in { type: "run", error: { code: UNSTORED } }

      @tracker.hold_back_error(row[:name])
      raise StepError.new(row[:name], **row[:error])
    end

    # The field for a row's timeout. A time that is computed again after its deadline is negative.
    def timeout_of(row, duration, what = "timeout")
      return {} unless duration || row[:type] == "sleep"

      duration = 0 if duration.is_a?(Numeric) && duration.to_f.negative?
      { timeout_ms: Steps.park_if_refused(row[:name]) { Options.to_ms_text(duration, what).to_i } }
    end

    # Returns the stored row, which need not be what was sent.
    def write_row(row, state: "open", **fields)
      fields.merge!(row.slice(:name, :type), state:)
      stored = @tracker.track_write do
        Steps.park_if_refused(row[:name]) { Muster.backend.write_step(@run, fields) }
      end
      state_for_log(stored, fields[:took_ms])&.then { @run.log("step #{row[:name]}: #{_1}") }
      stored
    end

    def state_for_log(row, took_ms)
      if row.dig(:error, :code) == UNSTORED
        return "done, but the return value was not stored: #{row[:error][:message]}"
      end
      return "#{row[:error] ? "failed" : "done"} after #{took_ms} ms" if took_ms
      return ("given up" if Steps.given_up?(row)) if row in { type: "run", state: "open" }

      row[:state] == "open" ? "waiting" : row[:state]
    end
  end
end
