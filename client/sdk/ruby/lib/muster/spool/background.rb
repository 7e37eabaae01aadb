# frozen_string_literal: true

module Muster
  class Spool
    # The spool's two threads. One delivers, and the other syncs files even while a request hangs.
    # @api private
    class Background
      GATHER = 0.05 # seconds in which more files can join a request
      IDLE_POLLS = 20 # of GATHER each, before a look for the files of other processes
      REST_PER_FILE = 0.0005 # seconds; about five times what a pass spends on a file that stays
      REST = (1..10) # seconds after a pass that left files behind
      REST_AT_EXIT = 0.5 # seconds
      OLD_AGE = 300 # seconds
      HURRY = 1 # seconds

      # A child has none of its parent's threads. Process.daemon forks without calling `_fork`.
      module RestartAfterFork
        def _fork
          pid = super
          RestartAfterFork.call if pid.zero?
          pid
        end

        def daemon(...)
          status = super
          RestartAfterFork.call
          status
        end

        # The fork may be in a signal handler, where only another thread can take a Mutex.
        def self.call = Thread.new { Muster.start_spool }.join
      end
      Process.singleton_class.prepend(RestartAfterFork)

      def initialize(client, folder, log)
        @client = client
        @folder = folder
        @log = log
        @syncer = Syncer.new(folder, log)
        @blocked = BlockedLines.new
        repeat_in_thread("muster spool") { wait_and_deliver }
        repeat_in_thread("muster spool sync") { @syncer.wait_and_sync }
      end

      # Even a short script delivers what others have left: from its first submit on, and at exit.
      def note_submit
        return if @submitted

        @submitted = true
        at_exit { finish if @client.pid == Process.pid }
        wake
      end

      # Takes care of a file that this process has written.
      def track(name, synced:)
        @last_written = name
        @syncer.add(name) unless synced
        wake
      end

      def begin_outage(cause)
        return if @spooling

        @spooling = true
        @log.write(:warn, "spooling jobs in #{@folder.path}: #{cause.message}")
      end

      def spooling? = @spooling
      def syncs_overdue? = @syncer.overdue?

      # Gives the delivery a moment to make the block true. Returns whether it has.
      def hurry_until(deadline = HTTP::Deadline.new(HURRY))
        until yield
          return false if deadline.over?

          wake
          sleep GATHER
        end
        true
      end

      private

      def replaced?
        configured_path = Muster.config.spool_dir
        configured_path && configured_path != @folder.path
      end

      def in_use?
        Muster.config.spool_dir == @folder.path && Muster.backend.is_a?(Client)
      end

      # At exit, Ruby kills the thread and waits for it. A cleanup that raises cancels that kill.
      def repeat_in_thread(name, &step)
        thread = Thread.new do
          @log.rescue_errors(&step) while Thread.main.alive? && !replaced?
        end
        thread.name = name
        thread.thread_variable_set(:fork_safe, true) # or Puma warns of it when it preloads
      end

      def wake
        @woken = true
      end

      # The thread polls, because signalling it would slow down the submit.
      def wait_until_woken
        IDLE_POLLS.times do
          sleep GATHER
          break if @woken
        end
      end

      def rest
        seconds = (@folder.usage.files * REST_PER_FILE).clamp(REST)
        polls = (seconds / REST_AT_EXIT).round
        polls.times do
          sleep REST_AT_EXIT
          break if @exit
        end
      end

      def wait_and_deliver
        if @stuck
          rest
        else
          wait_until_woken
        end

        @woken = false
        try_pass if in_use?
      end

      def try_pass
        exit_wait = @exit # an earlier pass may miss the files that the exit waits for
        was_spooling = @spooling
        survey = @folder.survey
        pass = deliver(survey.newest)

        # A pass that returns with held lines is stuck, but ends an outage too: muster has answered.
        end_outage if was_spooling && (@stuck || caught_up?(survey.newest))
        exit_wait&.futile = @stuck && !pass.worth_retrying?
        @client.max_payload # keeps the limit fresh, so that submits need not ask for it
      rescue StandardError => e
        @stuck = true
        report_failure(e, exit_wait)
      ensure
        report_if_old(survey&.oldest, e)
      end

      def deliver(newest)
        @folder.prepare if @submitted
        pass = Pass.new(@client, @folder, @log, @blocked) { |name| @exit&.note_stored(name) }
        @folder.lock.if_free { pass.call(newest) } if newest
        @stuck = pass.held_lines?
        pass
      end

      def report_failure(error, exit_wait)
        if error.is_a?(HTTP::Failure)
          begin_outage(error) if @folder.include?(@last_written)
          @log.stuck(error) unless error.temporary
          exit_wait&.futile = !error.may_spool?
        else
          @log.stuck(error)
          exit_wait&.futile = true
        end
      end

      def report_if_old(oldest, cause)
        @log.old(oldest, cause) if @folder.include?(oldest) && Folder.age(oldest) >= OLD_AGE
      end

      # Only files from before the pass count. Under steady traffic, there are always newer ones.
      def caught_up?(newest)
        newest.nil? || !@folder.files?(before: newest.to_i)
      end

      def end_outage
        @spooling = false
        state = if @stuck
                  "still has undelivered jobs, although muster is reachable again"
                else
                  "has caught up on its backlog"
                end
        @log.write(:warn, "the spool at #{@folder.path} #{state}")
      end

      def finish
        deliver_at_exit if in_use? && !@exit&.timed_out?
      rescue Interrupt => e
        exit 128 + e.signo # without a backtrace
      ensure
        @syncer.sync_now
        @log.rescue_errors { @log.left_at_exit(@folder.count_jobs_written_here) }
        @submitted = false # a later hook of the application may submit more
      end

      # The files of other processes get only a moment.
      def deliver_at_exit
        moment = HTTP::Deadline.new(HURRY)
        before = [Folder.now, @last_written.to_i].max
        @exit = ExitWait.new(@folder, @log, before)
        @exit.wait { wake }
        hurry_until(moment) { @exit.futile || !@folder.files?(before:) }
      end
    end
  end
end
