# frozen_string_literal: true

module Muster
  module Sidekiq
    module API
      # The running jobs. A job's ID stands for its process and thread until a heartbeat names them.
      # @api private
      class WorkSet
        include Enumerable

        def size = Stats.new.workers_size

        # The caller's own job is left out, as in Redis until the next heartbeat.
        def each(&block)
          others = API.list("running").reject { _1.id == Muster.current_run&.id }
          threads = threads_by_jid
          others.to_a.reverse.map { build_row(_1, threads) }.each(&block)
        end

        private

        def threads_by_jid
          return {} unless RedisProbe.reachable?

          Sidekiq.on_redis { ::Sidekiq::WorkSet.new.to_a }.to_h do |*thread, work|
            payload = work.is_a?(Hash) ? work["payload"] : work.payload
            [::Sidekiq::JobRecord.new(payload).jid, thread]
          end
        end

        def build_row(job, threads)
          payload = Envelope.build_stored_payload(job)
          thread = threads.fetch(payload["jid"], [job.id, job.id])
          work = { "queue" => job.queue, "run_at" => job.started_at.to_i,
                   "payload" => MAJOR >= 7 ? JSON.generate(payload) : payload }
          work = ::Sidekiq::Work.new(*thread, work) if defined?(::Sidekiq::Work)
          [*thread, work]
        end
      end

      # The workers that take any kind of job, as `sidekiq` does.
      # @api private
      class ProcessSet
        include Enumerable

        KEYS = { "host" => "hostname", "queues" => "queues", "slots" => "concurrency",
                 "running" => "busy" }.freeze
        OTHER_KEYS = Hash.new { |_, key| API.refuse("Process#[#{key.inspect}]") }
                         .update("capsules" => nil).freeze

        def initialize(*) = nil
        def size = count

        def each(&block)
          workers = Muster.api("GET", "workers").select { _1["kinds"].include?("*") }
          fields = workers.uniq { _1["name"] }.map { _1.slice(*KEYS.keys).transform_keys(KEYS) }
          fields.map { ::Sidekiq::Process.new(OTHER_KEYS.merge(_1)) }.each(&block)
        end
      end
    end
  end
end
