# frozen_string_literal: true

require_relative "../exceptions"
require_relative "summary"

module Muster
  class Run
    # Writes the end of a failed attempt's log: the backtrace, and then a summary. muster shows and
    # keeps the end of a log, where a backtrace has only the framework's frames.
    # @api private
    module FailureLog
      LIBRARY_FRAME = %r{\A\tfrom (#{Regexp.escape(Summary::OWN_FOLDER)}|.*/sidekiq-[\d.]+/lib/)}

      def log_failure(error)
        log_backtrace(error)
        log_summary(error)
      end

      private

      def log_backtrace(error)
        text = Exceptions.read_or(error.class) { error.full_message(highlight: false, order: :top) }
        first, *others = Values.to_utf8(text).lines
        log([first, *others.grep_v(LIBRARY_FRAME)].join.chomp)
      end

      # An interrupt logs its summary early. It is repeated only if the cleanup has logged more.
      def log_summary(error)
        summary = Summary.of(error)
        write(summary) unless summary == @last_written
      end
    end
  end
end
