# frozen_string_literal: true

module Muster
  module Sidekiq
    module Plugins
      module UniqueJobs
        # A job that holds a lock. The gem keeps a hash for each lock, from jid to time, and reads
        # that time with to_f. muster appends the job's location: its ID, "pushing" or "spooled".
        # So the job is found without a search, and the link disappears with the lock.
        # @api private
        class Holder
          # For how many seconds a lock is kept while its job has not arrived in muster.
          GRACE = { "pushing" => 600, "spooled" => 7 * 86_400 }.freeze
          # This also rounds the lock's due time down. After a move back to Redis, :replace looks
          # for the job from that time on, and muster has dropped the job's microseconds.
          LINK = <<~LUA
            local digests, digest, locked = unpack(KEYS)
            local jid, location = unpack(ARGV)
            local value = redis.call("hget", locked, jid)
            if not value or (location == "pushing" and value:find(" ")) then return end
            redis.call("hset", locked, jid, value:match("%S+") .. " " .. location)
            local due = redis.call("zscore", digests, digest)
            if due then redis.call("zadd", digests, math.floor(due), digest) end
          LUA
          RELEASE = <<~LUA
            local digests, digest, locked = unpack(KEYS)
            local jid, value = unpack(ARGV)
            if redis.call("hget", locked, jid) ~= value then return end
            redis.call("hdel", locked, jid)
            if redis.call("exists", locked) == 0 then
              redis.call("zrem", digests, digest)
              redis.call("unlink", unpack(KEYS, 2))
            end
            return 1
          LUA

          # The jobs in one state, as a set for Search.
          InState = Struct.new(:state) do
            def jobs(**filter) = API.list(state, **filter)
          end

          class << self
            def all(digest)
              values = ::Sidekiq.redis { |redis| redis.call("HGETALL", "#{digest}:LOCKED") }
              values.map { |jid, value| new(digest, jid, value) }
            end

            # Returns nil if the job does not hold its lock.
            def of(payload)
              digest = payload["lock_digest"]
              return unless digest

              all(digest).find { |holder| holder.jid == payload["jid"] }
            end

            # The job may be stored already, so a failure here must not fail its push.
            def link(digest, jid, location)
              run_script(LINK, digest, jid, location)
            rescue ::RedisClient::Error, ::ConnectionPool::TimeoutError => e
              ::Sidekiq.logger.warn("muster: cannot link the lock #{digest} to its job: #{e}")
            end

            def run_script(script, digest, *args)
              lock_keys = %w[LOCKED QUEUED PRIMED INFO].map { |suffix| "#{digest}:#{suffix}" }
              keys = [::SidekiqUniqueJobs::DIGESTS, digest, *lock_keys]
              ::Sidekiq.redis { |redis| redis.call("EVAL", script, keys.size, *keys, *args) }
            end
          end

          attr_reader :jid

          def initialize(digest, jid, value)
            @digest = digest
            @jid = jid
            @value = value
            @location = value.split[1]
          end

          def locked_at = Time.at(@value.to_f)
          def spooled? = @location == "spooled"

          def id
            @location unless GRACE.key?(@location)
          end

          def on_its_way?
            GRACE.key?(@location) && Time.now < locked_at + GRACE[@location]
          end

          def current?
            stored = ::Sidekiq.redis { |redis| redis.call("HGET", "#{@digest}:LOCKED", jid) }
            stored == @value
          end

          def moved_back?
            reply = ::Sidekiq.redis { |redis| redis.call("SISMEMBER", MoveBack::MOVED, id) }
            reply == 1
          end

          # The job that the lock is linked to, in any state, or nil.
          def linked_job(**options)
            Muster.client.find(id, **options) if id
          rescue Error => e
            raise unless %w[not_found gone].include?(e.code)
          end

          def unfinished_job
            job = linked_job
            return job if job && !job.ended?

            search
          end

          # A job records its ID when it starts. Until then, it passes the states in this order, so
          # it cannot slip through the search.
          def search
            %w[scheduled ready running].each do |state|
              job = Search.by_jid(InState.new(state), jid).first
              next unless job

              Holder.link(@digest, jid, job.id)
              return job
            end
            nil
          end

          # Frees this job's share of the lock, unless its link has changed in the meantime.
          def release = Holder.run_script(RELEASE, @digest, jid, @value) == 1
        end
      end
    end
  end
end
