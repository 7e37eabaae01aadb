# frozen_string_literal: true

module Muster
  class Spool
    # Tells the application's log what happens to the spool, without flooding it.
    class Log
      REPEAT = 60 # seconds

      def initialize(path)
        @path = path
        @muted = {}
      end

      # Reports a condition that may last, at most once in REPEAT for each topic.
      def throttled(topic, text, level: :error)
        return if @muted[topic] && !@muted[topic].over?

        @muted[topic] = HTTP::Deadline.new(REPEAT)
        write(level, text)
      end

      def stuck(error)
        topic = error.is_a?(Error) ? error.code : error.class
        throttled(topic, "jobs wait in #{@path}: #{topic}: #{error.message}")
      end

      def cannot_take(error) = throttled(:write, "the spool #{@path} cannot take jobs: #{error}")

      def write(level, text)
        logger = (::Rails.logger if defined?(::Rails.logger)) || Muster.logger
        logger.public_send(level, "muster: #{text}")
      rescue StandardError
        nil # a broken logger must stop neither a submit nor the delivery
      end
    end
  end
end
