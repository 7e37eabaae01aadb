# frozen_string_literal: true

# Stands in for sidekiq-unique-jobs 8: the methods that muster patches, and the keys that it reads.
module SidekiqUniqueJobs
  VERSION = "8.1.0"
  DIGESTS = "uniquejobs:digests"
  TAKING = Mutex.new

  def self.redis(*words) = Sidekiq.redis { _1.call(*words) }

  LockConfig = Struct.new(:item) do
    def on_client_conflict = item["on_conflict"]
    def on_server_conflict = item["on_conflict"]
  end

  Locksmith = Struct.new(:item) do
    def lock = take
    def execute = take && yield
    def unlock = (command("DEL") if available?)

    private

    def available? = command("HKEYS").all?(item["jid"])

    def command(name, *args)
      SidekiqUniqueJobs.redis(name, "#{item["lock_digest"]}:LOCKED", *args)
    end

    def take
      SidekiqUniqueJobs.redis("ZADD", DIGESTS, item["at"].to_f, item["lock_digest"])
      TAKING.synchronize { command("HSETNX", item["jid"], Time.now.to_f) if available? }
    end
  end

  module OnConflict
    Reject = Struct.new(:item) { def call = Sidekiq::DeadSet.new.kill(JSON.generate(item)) }
    Replace = Struct.new(:lock_digest, :queue) { def call = nil }
  end

  module Middleware
    # Drops a job that does not get its lock.
    class Client
      attr_reader :item

      def call(_class, item, *, &block)
        @item = item.update("lock_digest" => "unique:#{item["class"]}:#{item["args"].first}")
        lock(&block)
      end

      def lock
        locksmith = Locksmith.new(item)
        return yield if item["lock"] == "while_executing" || locksmith.lock
        return unless item["on_conflict"] == "replace"

        yield if OnConflict::Replace.new(item["lock_digest"], item["queue"]).call { locksmith.lock }
      end
    end

    # Drops or rejects a job whose lock another job holds.
    class Server
      def call(_job, item, _queue)
        locksmith = Locksmith.new(item)
        return locksmith.unlock && yield if item["lock"] == "until_and_while_executing"

        ran = locksmith.execute do
          yield
          locksmith.unlock
        end
        OnConflict::Reject.new(item).call if !ran && item["on_conflict"] == "reject"
      end
    end
  end

  module Orphans
    LuaReaper = Struct.new(:conn) { def call = raise(NotImplementedError) }

    RubyReaper = Struct.new(:conn) do
      def start_time = Time.now
      def belongs_to_job?(_digest) = false
      def orphans = conn.call("ZRANGE", DIGESTS, 0, -1).reject { belongs_to_job?(_1) }
      def call = orphans.each { conn.call("DEL", "#{_1}:LOCKED") }
    end
  end

  class Server; end # rubocop:disable Lint/EmptyClass
end
