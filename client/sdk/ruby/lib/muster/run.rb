# frozen_string_literal: true

require_relative "run/failure_log"
require_relative "run/interrupts"

module Muster
  # One attempt of a job, as its handler sees it.
  class Run
    include FailureLog
    include Interrupts

    MAX_TEXT = 65_536 # muster keeps no more of a log
    MAX_REASON = 240 # characters; this fits the smallest max-payload
    MAX_VALUE = 15 << 20 # bytes; the worker would end the process for a much longer line

    # Why the worker has asked the job to stop: "timeout", "cancel", "abandon", "drain", or nil.
    attr_reader :stop_reason

    # The error with which the attempt has failed, or nil. The fake reads it.
    attr_reader :error

    # `line` is the job as the worker sends it. The block gets each report, as a hash.
    def initialize(line, worker = nil, &report)
      @line = line
      @worker = worker
      @report = report
      @lock = Mutex.new
      @threads = [] # those that an interrupt hits, the handler's first
      @pid = Process.pid
    end

    %w[id kind queue args attempt token group_key batch meta traceparent schedule
       checkpoint].each { |key| define_method(key) { @line[key] } }

    # Keeps args, also those of the worker's other jobs, out of logs and error messages.
    def inspect = "#<#{self.class} #{kind} #{id}>"

    # If this attempt fails, the job has failed for good.
    def last_attempt? = attempt >= (@line["max_attempts"] || Float::INFINITY)

    # The names of the batches that the job has waited for.
    def after = @line["after"] || []
    def nominal_time = @line["nominal_time"]&.then { Time.iso8601(_1) }

    # Whether Sidekiq runs this job; muster/sidekiq overrides this.
    def sidekiq_job? = false

    # The job's durable steps.
    def steps = @steps || @lock.synchronize { @steps ||= Steps.new(self) }

    # Raises the exception with which a step or an interrupt has ended the run, for Active Job.
    def raise_ending
      @steps&.join_and_raise_ending
    ensure
      raise_if_interrupted
    end

    # Whether the process gets no more jobs, and ends when those that it has are done.
    def draining? = @worker&.draining? || false

    # Whether the job has to stop. Once this has returned true, the attempt counts as stopped even
    # if the handler returns, since its work may be half done.
    def stopped? = @has_seen_stop = !stop_reason.nil?
    def seen_stop? = @has_seen_stop

    def check_stop!
      raise stopped_error if stopped?
    end

    # Returns a Stopped. After a timeout, its backtrace shows where the job was when time ran out.
    def stopped_error
      error = Stopped.new("the job was stopped: #{stop_reason}")
      error.set_backtrace(@stack_at_timeout)
      error
    end

    # As Kernel#sleep, but raises Stopped as soon as the job is to stop.
    def sleep(duration)
      deadline = HTTP::Deadline.new(Options.to_seconds(duration, "the sleep duration"))
      @lock.synchronize do
        @wakeup ||= ConditionVariable.new
        @wakeup.wait(@lock, deadline.seconds_left) until stop_reason || deadline.seconds_left.zero?
      end
      check_stop!
    end

    def progress(done: nil, total: nil, percent: nil, text: nil)
      progress = { done:, total:, percent: percent&.to_f, text: text && truncate(text) }.compact
      send_report(progress: Values.check(progress, "progress"))
    end

    # Records how far the job has got. A later attempt finds the value in `checkpoint`.
    def save_checkpoint(value)
      if value.nil?
        raise Error, "checkpoint must not be nil; pass a value that records the job's progress"
      end

      send_report(checkpoint: check_storable(value, "checkpoint", symbol_keys: false))
    end

    def log(line) = write("#{Values.to_utf8(line)}\n")

    # Appends text to the job's log, or to standard error after the run and in a forked child.
    def write(text)
      @last_written = text = Values.to_utf8(text)
      @report && !forked? ? send_report(log: text[-MAX_TEXT..] || text) : $stderr.write(text)
    end

    # For hooks: the error to report if the job has raised this, or nil if that is no failure.
    def failure(error)
      error = @interruption || error
      case error
      when Discard, Snooze, Hold, Halt then nil
      when Stopped then error unless %w[drain cancel abandon].include?(stop_reason)
      when Park then error.failure
      when SystemExit, SignalException then error unless forked?
      else error
      end
    end

    # Returns the value, or raises if it is not JSON, or too large for any broker.
    def check_storable(value, name, symbol_keys: true)
      return value if value.nil? || Values.dump(value, name, symbol_keys:).bytesize <= MAX_VALUE

      raise Error, "#{name} is too large; store the data elsewhere and pass a reference to it"
    end

    # Returns the code and the message that muster stores for an error.
    def error_code_and_message(error, message = error.message)
      code = error.is_a?(Park) ? error.code : error.class
      { code: truncate(code, 256), message: truncate(message) }
    end

    # Asks the job to stop. It only sets a flag, since raising in another thread corrupts state.
    def stop(reason)
      @lock.synchronize do
        @stack_at_timeout = @threads.last&.backtrace if reason == "timeout"
        @stop_reason = reason
        @wakeup&.broadcast
      end
    end

    # Calls the handler, and returns the answer for the worker, whatever the handler raises. A child
    # that the job has forked without a block ends here, instead of answering.
    def perform
      outer = Muster.current_run
      Thread.current.thread_variable_set(:muster_run, self)
      # Threads inherit their group, so the steps can find those that the handler starts.
      ThreadGroup.new.add(Thread.current) unless outer || Thread.current.group.enclosed?
      result = collector? ? Steps::Collector.perform(self) : with_hooks { call_handler }
      check_stop! if seen_stop? && !@has_result # a hook has swallowed Stopped
      forked? ? exit : answer_for_result(result)
    rescue Exception => e # rubocop:disable Lint/RescueException
      forked? ? raise : answer_for_error(@interruption || e)
    ensure
      Thread.current.thread_variable_set(:muster_run, outer)
      @report = nil
    end

    private

    def forked? = Process.pid != @pid
    def collector? = kind == Steps::Collector::KIND
    def with_hooks(&action) = Muster.config.within_hooks(:run, self, &action)

    # An interrupt waits for the write, or it would leave half a line on the channel.
    def send_report(**line)
      Thread.handle_interrupt(Exception => :never) { @report&.call(line) } unless forked?
      nil
    end

    def dispatch
      handler = Muster.handlers.fetch(kind) do
        raise Error, "this process has no handler for job kind #{kind}"
      end
      handler.block.call(args, self)
    end

    def call_handler
      result = interruptibly { dispatch }
      check_stop! if seen_stop?
      @steps&.close # may still raise
      @has_result = true
      result
    rescue Snooze, Hold => e
      @steps&.reopen_for(e)
      raise
    ensure
      @steps&.close
      raise_if_interrupted
    end

    # The work is done, so a result that cannot be stored must not fail the job. A Ruby method often
    # returns such a value by accident, such as a mail that was sent.
    def answer_for_result(result)
      { ok: check_storable(result, "result") }
    rescue Exception => e # rubocop:disable Lint/RescueException
      message = e.is_a?(Error) ? e.message : "reading the result raised #{e.class}"
      why = truncate(message, MAX_REASON)
      log("the result was not stored: #{why}")
      { ok: "[not stored: #{why}]" }
    ensure
      # The worker fails an attempt that has timed out, even if its handler returns.
      log_failure(stopped_error) if stop_reason == "timeout"
    end

    def answer_for_error(error)
      return error.answer if error in Discard | Snooze | Hold
      return { release: true } if stop_reason == "drain" && !error.is_a?(Park)

      @error = failure(error)
      log_backtrace(error) unless error.equal?(@interruption)
      summarized = @error || (@interruption if stop_reason == "cancel")
      log_summary(summarized) if summarized
      { (error.is_a?(Park) ? :park : :error) => error_code_and_message(error) }
    rescue Exception => e # rubocop:disable Lint/RescueException
      # The error's own `message` has raised; other jobs must go on.
      { error: error_code_and_message(error, Exceptions.read_or(e.class) { e.message }) }
    end

    def truncate(text, size = MAX_TEXT) = Values.to_utf8(text)[0, size]
  end
end
