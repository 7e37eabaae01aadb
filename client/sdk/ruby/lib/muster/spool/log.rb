# frozen_string_literal: true

require_relative "../log_limiter"

module Muster
  class Spool
    # Tells the application's log what happens to the spool, without flooding it.
    # @api private
    class Log
      MAX_NAMED_FILES = 3 # for each error code

      def initialize(path)
        @path = path
        @limiter = LogLimiter.new
      end

      # Reports a condition that may last, only once in a while for each topic.
      def throttled(topic, text, level: :error)
        @limiter.limit(topic) { write(level, text) }
      end

      def stuck(error)
        topic = error.is_a?(Error) ? error.code : error.class
        throttled(topic, "cannot deliver spooled jobs in #{@path}: #{topic}: #{error.message}")
      end

      # `rank` counts the files that this pass has held with the same code.
      def held(name, failure, rank)
        text = "cannot deliver spooled jobs in #{@path}/#{name}: #{failure.code}: " \
               "#{failure.message}"
        throttled([failure.code, rank], text) if rank <= MAX_NAMED_FILES
      end

      def old(name, cause)
        minutes = Folder.age(name).div(60)
        parts = ["spooled jobs have been waiting for #{minutes} minutes",
                 "the oldest job is in #{@path}/#{name}"]
        parts << cause.message if cause
        throttled(:age, parts.join(": "))
      end

      def waiting_at_exit
        limit = format("will give up if there is no progress for %gs", Muster.config.timeout)
        throttled(:exit, "waiting to deliver spooled jobs before exiting: #{limit}", level: :warn)
      end

      def left_at_exit(jobs)
        return if jobs.zero?

        text = "this process is exiting with #{jobs} of its jobs still in the spool at #{@path}; " \
               "delivery will resume when another process uses that directory"
        write(:error, text)
        warn "muster: #{text}" if rails_logger # whoever runs a rake task does not see that log
      end

      def cannot_take(error)
        throttled(:write, "cannot write jobs to the spool at #{@path}: #{error}")
      end

      # Logs whatever the block raises, so that the spool's threads and its exit hook carry on.
      def rescue_errors
        yield
      rescue Exception => e # rubocop:disable Lint/RescueException
        stuck(e)
      end

      def write(level, text)
        logger = rails_logger || Muster.logger
        logger.public_send(level, "muster: #{text}")
      rescue StandardError
        nil # a broken logger must stop neither a submit nor the delivery
      end

      private

      def rails_logger
        ::Rails.logger if defined?(::Rails.logger)
      end
    end
  end
end
