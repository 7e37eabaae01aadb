# frozen_string_literal: true

module Muster
  module Sidekiq
    # Converts the timing of a sidekiq-cron or sidekiq-scheduler entry to muster's options.
    # @api private
    module ScheduleTiming
      # The space before the time zone in `0 9 * * MON Asia/Tokyo`.
      BEFORE_ZONE = /\s+(?!(?i:sun|mon|tue|wed|thu|fri|sat))(?=[A-Z+-]\S+\z)/
      ALL_DAYS = %r{(?<=\s)(1-31|\*/1)(?=(\s+\S+){2}\z)} # those gems read these as `*`
      UNIT = /\s*(?=(.))(?:second|minute|hour|day)s?\s*/ # makes `5m` of `5 minutes`

      class << self
        def convert(entry, default_timezone)
          cron_line = read_time(entry["cron"])
          every = read_time(entry["every"])
          interval = read_time(entry["interval"])

          cron, timezone = cron_line&.split(BEFORE_ZONE)
          if cron
            cron = cron.sub(ALL_DAYS, "*")
            timezone ||= default_timezone
          end
          { cron:, timezone:, every: to_duration(every || interval) }
        end

        private

        # sidekiq-scheduler also accepts a list, in which options follow the time.
        def read_time(value)
          time, *options = Array(value)
          raise Error, "unsupported timing option #{options.first}; remove it" if options.any?

          time&.to_s
        end

        def to_duration(text)
          return unless text

          abbreviated = text.gsub(UNIT, '\1')
          abbreviated.sub(/\d\z/, '\0s') # a number without a unit is in seconds
        end
      end
    end
  end
end
