# frozen_string_literal: true

module Muster
  class Spool
    # The spool's two threads. One delivers; the other syncs, and so goes on while a request hangs.
    class Background
      GATHER = 0.02 # seconds in which more files can join a request
      REST_PER_FILE = 0.00005 # seconds; about ten times what it takes to list a file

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
        @delivery = Delivery.new(client, folder, log)
        @unsynced = [] # pairs of a name and the deadline for its sync
        @lock = Mutex.new
        @wakeup = ConditionVariable.new
        repeat_in_thread("muster spool") { wait_and_deliver }
      end

      # Takes care of a file that this process has written.
      def track(name, synced:)
        @last_written = name
        @exit_hook ||= at_exit { finish if @client.pid == Process.pid }
        sync_later(name) unless synced
        wake unless @failed
      end

      def fall_behind(cause)
        return if @behind

        @behind = true
        @log.outage(cause)
      end

      def behind? = @behind
      def syncs_overdue? = @unsynced.dig(0, 1)&.over?

      # Gives the delivery up to a second to make the block true. Returns whether it has.
      def hurry_until
        deadline = HTTP::Deadline.new(1)
        until (done = yield) || deadline.over?
          wake unless @failed
          sleep GATHER
        end
        done
      end

      private

      def repeat_in_thread(name)
        thread = Thread.new do
          while Muster.config.spool_dir == @folder.path
            begin
              yield
            rescue Exception => e # rubocop:disable Lint/RescueException
              @log.stuck(e)
            end
          end
        end
        thread.name = name
        thread.thread_variable_set(:fork_safe, true) # or Puma warns of it when it preloads
        thread
      end

      def wake
        return if @woken

        @lock.synchronize do
          @woken = true
          @wakeup.signal
        end
      end

      def wait_and_deliver
        @lock.synchronize { @wakeup.wait(@lock, 1) unless @woken }
        sleep GATHER
        @woken = false
        return unless Muster.backend.is_a?(Client)

        deliver
        @client.max_payload unless @failed
        sleep (@folder.usage.files * REST_PER_FILE).clamp(0, 10)
      end

      # The outage is over when the files from before the pass are gone. Under steady traffic, there
      # are always newer ones.
      def deliver
        was_behind = @behind
        written = @last_written
        newest = @folder.survey.newest
        @failed = false if !newest || @folder.with_lock { @delivery.pass(newest) }
        return if !was_behind || @failed || @folder.include?(written)

        @behind = false
        @log.caught_up
      rescue HTTP::Failure => e
        @failed = true
        fall_behind(e)
      end

      def sync_later(name)
        @unsynced << [name, HTTP::Deadline.new(1)]
        @lock.synchronize { @syncer ||= repeat_in_thread("muster sync") { wait_and_sync } }
      end

      # Most files are delivered within half a second, and never need their sync.
      def wait_and_sync
        sleep 0.2
        due = @unsynced.take_while { |_name, deadline| deadline.seconds_left < 0.5 }
        sync(due)
        @unsynced.shift(due.size)
      end

      def sync(files)
        left = files.map(&:first).select { @folder.include?(_1) }
        left.each { @folder.sync(_1) }
        @folder.sync(".") if left.any?
      rescue SystemCallError => e
        @log.stuck(e)
      end

      def finish
        @exit_hook = nil # a later hook of the application may submit more
        hurry_until { @failed || !@folder.include?(@last_written) }
        sync(@unsynced.dup)
      end
    end
  end
end
