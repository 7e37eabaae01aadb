# frozen_string_literal: true

module Muster
  module Sidekiq
    module Plugins
      module Throttled
        # The gem's strategy, applied to one job.
        # @api private
        class Throttle
          Work = Struct.new(:queue, :job) # what the gem expects from a fetch

          def initialize(strategy, json)
            @strategy = strategy
            @json = json
          end

          def payload
            @payload ||= JSON.parse(@json)
          end

          # Counts the job as started, unless a limit has been reached. The gem's own
          # Throttled.throttled? is of no use here, since it admits every job while Redis is down.
          def acquire = !@strategy.throttled?(payload["jid"], *arguments)

          # Whether a key, limit or period depends on the job.
          def dynamic? = @strategy.dynamic?

          # Returns the queue and the delay that the option `requeue` asks for. The delay is nil
          # unless the job is to be scheduled.
          def requeue_target
            return [payload["queue"], nil] unless @strategy.respond_to?(:requeue_with) # before 1.5

            work = Work.new(payload["queue"], @json)
            queue = @strategy.send(:calc_target_queue, work).delete_prefix("queue:")
            delay = retry_in(work) if schedule?
            [queue, delay]
          end

          private

          def arguments = ::Sidekiq::Throttled::Message.new(payload).job_args

          def schedule?
            mode = @strategy.requeue_with
            mode = mode.call(*payload["args"]) if mode.respond_to?(:call)
            mode == :schedule
          end

          # The gem divides by the limit, which may be 0.
          def retry_in(work)
            seconds = @strategy.send(:retry_in, work)
            seconds.finite? ? seconds : 0
          end
        end
      end
    end
  end
end
