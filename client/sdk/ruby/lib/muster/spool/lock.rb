# frozen_string_literal: true

module Muster
  class Spool
    # The lock on the folder, under which one process at a time delivers.
    # @api private
    class Lock
      def initialize(path)
        @path = path
      end

      # Yields unless another process is delivering. Returns false, or the block's value.
      def if_free
        return false unless flock(File::LOCK_EX | File::LOCK_NB)

        yield
      ensure
        flock(File::LOCK_UN) # closing is not enough while a new child has the descriptor too
        close
      end

      def close
        @file&.close
        @file = nil
      end

      private

      def flock(operation)
        @file ||= File.open(@path)
        @file.flock(operation)
      rescue SystemCallError
        true # without locks, the keys make a second delivery harmless
      end
    end
  end
end
