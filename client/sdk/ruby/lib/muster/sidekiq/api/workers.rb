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
          others = API.list("running").reject { |job| job.id == Muster.current_run&.id }
          threads = threads_by_jid
          rows = others.to_a.reverse.map { |job| build_row(job, threads) }
          rows.each(&block)
        end

        private

        def threads_by_jid
          return {} unless RedisProbe.reachable?

          rows = Sidekiq.on_redis { ::Sidekiq::WorkSet.new.to_a }
          rows.to_h do |process_id, thread_id, work|
            payload = work.is_a?(Hash) ? work["payload"] : work.payload
            jid = ::Sidekiq::JobRecord.new(payload).jid
            [jid, [process_id, thread_id]]
          end
        end

        def build_row(job, threads)
          payload = Envelope.build_stored_payload(job)
          process_id, thread_id = threads.fetch(payload["jid"], [job.id, job.id])

          payload = JSON.generate(payload) if MAJOR >= 7
          work = { "queue" => job.queue, "run_at" => job.started_at.to_i, "payload" => payload }
          work = ::Sidekiq::Work.new(process_id, thread_id, work) if defined?(::Sidekiq::Work)
          [process_id, thread_id, work]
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
          workers = Muster.api("GET", "workers").select { |worker| worker["kinds"].include?("*") }
          workers = workers.uniq { |worker| worker["name"] }

          processes = workers.map do |worker|
            fields = worker.slice(*KEYS.keys).transform_keys(KEYS)
            ::Sidekiq::Process.new(OTHER_KEYS.merge(fields))
          end
          processes.each(&block)
        end
      end
    end
  end
end
