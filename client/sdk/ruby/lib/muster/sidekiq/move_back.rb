# frozen_string_literal: true

module Muster
  module Sidekiq
    # Moves Sidekiq's jobs from muster to Redis. Their queue is paused meanwhile. Redis gets each
    # job with a marker before muster drops it, so this can be interrupted and repeated.
    # @api private
    class MoveBack
      STATES = %w[scheduled ready parked].freeze # in the order in which a job passes them
      UNFINISHED = %i[blocked scheduled ready running parked].freeze
      MOVED = "muster:moved" # the IDs of the jobs that Redis has received in the last 30 days
      PAUSED = "muster:paused" # the queues that this has paused, and has to resume
      PUSH_ONCE = <<~LUA
        local moved, queues, target = unpack(KEYS)
        local id, queue, payload, time = unpack(ARGV)
        if redis.call("sismember", moved, id) == 1 then return end
        if time then redis.call("zadd", target, time, payload)
        else redis.call("sadd", queues, queue); redis.call("lpush", target, payload) end
        redis.call("sadd", moved, id)
        redis.call("expire", moved, 30 * 86400)
      LUA

      # Where a job goes in Redis: a sorted set if there is a time, and otherwise a list.
      Target = Struct.new(:key, :time)

      # Moves all jobs and prints a summary. Returns whether none is left in muster.
      def call
        moved = Muster.list_queues.sum { |info| move_queue(info) }
        left = ["running", *STATES].sum { |state| API.list(state).count }
        print_summary(moved, left)
        left.zero?
      end

      private

      def redis(&block) = ::Sidekiq.redis(&block)
      def jobs(queue, state) = API.list(state, queue:, after: API::FIRST_ID)
      def route(queue) = "queues/#{queue.gsub("/", "%2F")}"
      def steps?(job) = job.attempts.any? && Muster.find(job.id).steps.any?

      def paused_for_move?(queue)
        redis { |connection| connection.hget(PAUSED, queue) }
      end

      def print_summary(moved, left)
        puts "#{moved} moved to Redis, #{left} still in muster"
        puts "Keep muster's workers running, and rerun this command later." if left.positive?

        unfinished = Muster.list_queues.sum { |info| info.to_h.values_at(*UNFINISHED).sum }
        others = unfinished - left
        puts "Non-Sidekiq jobs still in muster: #{others}" if others.positive?
        puts "muster's schedules are still active." if Muster.api("GET", "schedules").any?
      end

      def move_queue(info)
        queue = info.queue
        moved = 0

        if STATES.any? { |state| jobs(queue, state).any? }
          pause(queue) unless info.paused
          warn_if_paused_by_user(queue)
          moved = STATES.sum { |state| move_jobs(queue, state) }
        end

        resume(queue) if paused_for_move?(queue)
        moved
      end

      def pause(queue)
        redis { |connection| connection.hset(PAUSED, queue, 1) }
        Muster.api("POST", "#{route(queue)}/pause")
        warn "queue #{queue} is paused while its jobs are moved; if this command is interrupted, " \
             "run it again"
      rescue Error => e
        redis { |connection| connection.hdel(PAUSED, queue) } if e.code == "denied"
        raise
      end

      def warn_if_paused_by_user(queue)
        return if paused_for_move?(queue)

        warn "queue #{queue} was paused in muster, but Sidekiq will run its jobs after the move"
      end

      def resume(queue)
        Muster.api("POST", "#{route(queue)}/resume")
        redis { |connection| connection.hdel(PAUSED, queue) }
      end

      def move_jobs(queue, state)
        jobs(queue, state).each_slice(API::PAGE).sum do |page|
          movable = page.select { |job| movable?(job) }
          movable.each { |job| push_once(job) }
          remove(movable, state) if movable.any?
          movable.size
        end
      end

      # Redis has these jobs now, so one that has started despite the pause must be stopped.
      def remove(jobs, state)
        action = state == "parked" ? "delete" : "cancel"
        Muster.api("POST", "jobs/#{action}", { ids: jobs.map(&:id) })
      end

      def movable?(job)
        reason = reason_to_stay(job)
        return true unless reason

        warn "job #{job.id} (#{job.kind}) was left in muster: #{reason}"
        false
      end

      def reason_to_stay(job)
        if JSON.generate(job.args).include?('":"[hidden]"')
          "its args contain hidden values; use a `muster web` instance running without --hide"
        elsif job.batch || job.after || steps?(job)
          "it uses a batch or steps, which Sidekiq does not support"
        elsif job.args["sidekiq"].dig("muster", "handle_cancelled")
          "it uses handle_cancelled, so moving it would run its failure handler"
        end
      end

      # `muster_id` changes the payload, so that a later move to muster is not taken for a repeat.
      def push_once(job)
        payload = Envelope.build_stored_payload(job).merge("muster_id" => job.id)
        target = find_target(job, payload)

        keys = [MOVED, "queues", target.key]
        values = [job.id, job.queue, JSON.generate(payload)]
        values << target.time.to_f.to_s if target.time

        redis do |connection|
          if MAJOR < 7 # the connection may have a namespace
            connection.eval(PUSH_ONCE, keys, values)
          else
            connection.call("EVAL", PUSH_ONCE, keys.size, *keys, *values)
          end
        end
      end

      def find_target(job, payload)
        return Target.new("dead", job.finished_at || Time.now) if job.state == "parked"
        return Target.new("queue:#{job.queue}") if job.state == "ready" || !job.run_at

        key = payload["retry_count"] ? "retry" : "schedule"
        Target.new(key, job.run_at)
      end
    end
  end
end
