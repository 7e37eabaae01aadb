# frozen_string_literal: true

module Muster
  class Spool
    # The spool's two threads. One delivers, and the other syncs files even while a request hangs.
    class Background
      GATHER = 0.05 # seconds in which more files can join a request
      IDLE_POLLS = 20 # of GATHER each, before a look for the files of other processes
      REST_PER_FILE = 0.0005 # seconds; about five times what a pass spends on a file that stays
      REST = (1..10) # seconds after a pass that left files behind
      HURRY = 1 # seconds
      SYNC_INTERVAL = 0.5 # seconds
      MAX_UNSYNCED = 1000

      # A child has none of its parent's threads. Process.daemon forks without calling `_fork`.
      module RestartAfterFork
        def _fork = super.tap { RestartAfterFork.call if _1.zero? }
        def daemon(...) = super.tap { RestartAfterFork.call }

        # The fork may be in a signal handler, where only another thread can take a Mutex.
        def self.call = Thread.new { Muster.start_spool }.join
      end
      Process.singleton_class.prepend(RestartAfterFork)

      def initialize(client, folder, log)
        @client = client
        @folder = folder
        @log = log
        @unsynced = []
        repeat_in_thread("muster spool") { wait_and_deliver }
        repeat_in_thread("muster spool sync") { wait_and_sync }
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
        @unsynced << name unless synced
        wake
      end

      def begin_outage(cause)
        return if @spooling

        @spooling = true
        @log.write(:warn, "spooling jobs in #{@folder.path}: #{cause.message}")
      end

      def spooling? = @spooling
      def syncs_overdue? = @unsynced.size > MAX_UNSYNCED

      # Gives the delivery a moment to make the block true. Returns whether it has.
      def hurry_until
        deadline = HTTP::Deadline.new(HURRY)
        until (done = yield) || deadline.over?
          wake
          sleep GATHER
        end
        done
      end

      private

      def replaced? = ![nil, @folder.path].include?(Muster.config.spool_dir)
      def in_use? = Muster.config.spool_dir == @folder.path && Muster.backend.is_a?(Client)

      # At exit, Ruby kills the thread and waits for it. A cleanup that raises cancels that kill.
      def repeat_in_thread(name, &step)
        thread = Thread.new { log_errors(&step) while Thread.main.alive? && !replaced? }
        thread.name = name
        thread.thread_variable_set(:fork_safe, true) # or Puma warns of it when it preloads
      end

      def log_errors
        yield
      rescue Exception => e # rubocop:disable Lint/RescueException
        @log.stuck(e)
      end

      def wake = @woken = true

      # The thread polls, because signalling it would slow down the submit.
      def wait_until_woken
        IDLE_POLLS.times do
          sleep GATHER
          break if @woken
        end
      end

      def wait_and_deliver
        @stuck ? sleep((@folder.usage.files * REST_PER_FILE).clamp(REST)) : wait_until_woken
        @woken = false
        deliver if in_use?
      end

      # A pass that returns with held lines is stuck, but ends an outage too: muster has answered.
      def deliver
        @folder.prepare if @submitted
        was_spooling = @spooling
        newest = @folder.survey.newest
        @stuck = newest && @folder.lock.if_free { !Pass.new(@client, @folder, @log).call(newest) }
        end_outage if was_spooling && (@stuck || caught_up?(newest))
        @client.max_payload
      rescue StandardError => e
        begin_outage(e) if e.is_a?(HTTP::Failure) && @folder.include?(@last_written)
        @stuck = true # only now, or an exit would not wait for the line in the log
        raise unless e.is_a?(HTTP::Failure)
      end

      # Only files from before the pass count. Under steady traffic, there are always newer ones.
      def caught_up?(newest) = !newest || !@folder.files?(before: newest.to_i)

      def end_outage
        @spooling = false
        state = @stuck ? "holds jobs, but muster answers again" : "has caught up"
        @log.write(:warn, "the spool #{@folder.path} #{state}")
      end

      # Most files are delivered before their sync. The others stay listed until it is done, since
      # the process may exit meanwhile.
      def wait_and_sync
        sleep SYNC_INTERVAL
        names = @unsynced.dup
        log_errors { sync(names) }
        @unsynced.shift(names.size)
      end

      def sync(names)
        left = names.select { @folder.include?(_1) }
        @folder.sync(*left, ".") if left.any?
      end

      def finish
        before = [Folder.now, @last_written.to_i].max
        hurry_until { (@stuck && @spooling) || !@folder.files?(before:) } if in_use?
        log_errors { sync(@unsynced.dup) }
        @submitted = false # a later hook of the application may submit more
      end
    end
  end
end
