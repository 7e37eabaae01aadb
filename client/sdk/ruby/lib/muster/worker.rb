# frozen_string_literal: true

require_relative "channel"

Muster.const_get(:Steps) # loads them now, since the threads of jobs would race to autoload them

module Muster
  # Runs jobs in threads. muster-worker takes care of leases, time limits and reconnects.
  # @api private
  class Worker
    MAX_KINDS = 1024 # the worker's limit; an application at the limit gets no collector

    def initialize
      @runs = {}
      @lock = Mutex.new
      @ready = [] # the runs that have no thread yet
      @wakeups = Queue.new
      @threads = 0
      @draining = false
    end

    def draining? = @draining

    def work
      started = []
      Muster.config.hooks.dup.each do |hook|
        hook.start if hook.respond_to?(:start)
        started.unshift(hook)
      end
      @channel = Channel.new(build_hello)
      handle_signals
      @channel.each { on_message(parse_line(_1)) }
    ensure
      # The stop hooks are skipped if jobs still run: the worker is gone, or about to kill us.
      started.each { call_stop_hook(_1) } if idle?
    end

    private

    def idle? = @lock.synchronize { @runs.empty? }
    def parse_line(text) = JSON.parse(text)
    def drain = @draining = true

    def call_stop_hook(hook)
      hook.stop if hook.respond_to?(:stop)
    rescue StandardError => e # the other hooks must still flush
      warn "muster: a stop hook failed: #{e.full_message(highlight: false)}"
    end

    def kinds
      own = Muster.handlers.keys
      raise Error, "no jobs are defined; include Muster::Job in a class" if own.empty?

      own.size == MAX_KINDS ? own : own | [Steps::Collector::KIND]
    end

    def build_hello
      queues = Array(Muster.config.queues || Muster.handlers.values.flat_map(&:queues))
      { hello: 1, slots: Muster.config.slots, kinds:,
        queues: queues.map { Options.to_name(_1, "the queue name") }.uniq,
        queue_slots: (Muster.config.queue_slots if Muster.config.queue_slots.any?) }
    end

    # Heroku and systemd send SIGTERM to every process. The worker lets the jobs finish, and then
    # closes the channel. The application's own handler might exit, so only forked children call it.
    def handle_signals
      return if @channel.remote?

      pid = Process.pid
      previous = trap(:TERM) do |signal|
        next @channel.write_batched({ draining: true }, more: true) if Process.pid == pid

        previous.respond_to?(:call) ? previous.call(signal) : raise(SignalException, signal)
      end
    end

    def on_message(message)
      if message["stop"] then stop_run(message)
      elsif message["kind"] && message["token"] then start_run(message)
      elsif message["draining"] then drain
      elsif message["refused"]
        raise Error, "the worker refused the connection from this process: #{message["refused"]}"
      end
    end

    def stop_run(line)
      run = @lock.synchronize { @runs[line["token"]] } or return
      line["interrupt"] ? run.interrupt(line["stop"]) : run.stop(line["stop"])
    end

    # Starts a run. Threads are made on demand, since the worker's --slots may override `slots`.
    def start_run(line)
      run = Run.new(line, self) { @channel.write({ token: line["token"], **_1 }) }
      running = @lock.synchronize do
        @runs[run.token] = run
        @ready << run
        wake_threads
        @runs.size
      end
      return if running <= @threads

      @threads += 1
      start_thread
    end

    def start_thread
      thread = Thread.new { perform_ready_runs while @wakeups.pop }
      thread.abort_on_exception = true
    end

    # Waking a thread costs more than a short job. So one thread runs job after job, and a second
    # one stands by. If that finds the first one still busy, each waiting job gets a thread.
    def wake_threads
      return if @ready.empty? || !@wakeups.empty?

      busy = @runs.size - @ready.size
      (busy > 1 ? @ready.size : 1).times { @wakeups << true }
    end

    def perform_ready_runs
      while (run = shift_ready_run)
        perform_and_answer(run)
      end
    end

    def shift_ready_run
      @lock.synchronize do
        run = @ready.shift
        wake_threads
        run
      end
    end

    # Returns the answer.
    def perform_and_answer(run)
      run.perform.tap { send_answer(run, _1) }
    ensure
      if Thread.current.status == "aborting" && Thread.main.alive?
        start_thread
        error = { code: "thread_exit", message: "the job's thread exited unexpectedly" }
        send_answer(run, error:)
      end
    end

    def send_answer(run, answer)
      @lock.synchronize { @runs.delete(run.token) }
      @channel.write_batched({ token: run.token, **answer }, more: !@ready.empty?)
    end
  end
end
