# frozen_string_literal: true

require_relative "require_logger"

module Muster
  # The class of Muster.logger.
  # @api private
  class JobLogger < Logger
    # The log of the current job, or else standard error.
    module Device
      def self.write(text)
        (Muster.current_run || $stderr).write(text)
      rescue IOError, SystemCallError
        nil # as with any Logger, a broken output does not fail the caller
      end

      def self.close = nil
    end

    # Logger holds one lock during all writes, which a job that logs in a loop would keep from the
    # others (see FairLock). Only a device that the application sets with `reopen` needs that lock.
    module UnlockedWrite
      def write(text) = dev == Device ? Device.write(text) : super
    end

    def initialize
      super(Device)
      @logdev.extend(UnlockedWrite)
    end
  end
end
