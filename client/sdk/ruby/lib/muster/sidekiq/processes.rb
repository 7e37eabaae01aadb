# frozen_string_literal: true

module Muster
  module Sidekiq
    # Sidekiq's process list in Redis includes the processes that run under muster. A label tells
    # them from the plain ones, which fetch from Redis. muster-from-sidekiq loads this file alone.
    # @api private
    module Processes
      LABEL = "muster"

      def self.count_plain
        ::Sidekiq::ProcessSet.new.count { |process| !process.labels.include?(LABEL) }
      end

      # The more processes share the polling for due jobs, the less often each one polls. Only the
      # plain ones take part.
      module Poller
        def process_count
          return super unless Sidekiq.plain_server?

          [Processes.count_plain, 1].max
        end
      end
    end
  end
end
