# frozen_string_literal: true

module Muster
  class Spool
    # Syncs the files that submits have written without waiting for the disk.
    # @api private
    class Syncer
      INTERVAL = 0.5 # seconds
      MAX_UNSYNCED = 1000

      def initialize(folder, log)
        @folder = folder
        @log = log
        @unsynced = []
      end

      def add(name) = @unsynced << name
      def overdue? = @unsynced.size > MAX_UNSYNCED
      def sync_now = sync(@unsynced.dup)

      # Most files are delivered before their sync. The others stay listed until it is done, since
      # the process may exit meanwhile.
      def wait_and_sync
        sleep INTERVAL
        names = @unsynced.dup
        sync(names)
        @unsynced.shift(names.size)
      end

      private

      def sync(names)
        @log.rescue_errors do
          left = names.select { |name| @folder.include?(name) }
          @folder.sync(*left, ".") if left.any?
        end
      end
    end
  end
end
