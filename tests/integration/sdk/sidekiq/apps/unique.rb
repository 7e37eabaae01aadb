# frozen_string_literal: true

# Jobs with locks. The real gem takes the place of the stand-in if it is in MUSTER_SIDEKIQ_LIBS.
require "logger"
require "sidekiq"
require_relative "common" if Sidekiq.server? # so that both orders of `require` are tested
real_gem = $LOAD_PATH.resolve_feature_path("sidekiq-unique-jobs")
require real_gem ? "sidekiq-unique-jobs" : "#{__dir__}/unique_stand_in"
require_relative "common"

Sidekiq.default_configuration.client_middleware.add(SidekiqUniqueJobs::Middleware::Client)
Sidekiq.default_configuration.server_middleware.add(SidekiqUniqueJobs::Middleware::Server)
SidekiqUniqueJobs::Orphans::RubyReaper.define_method(:max_score) { "+inf" } # even new locks

# Is unique by its first argument, and waits for the file that the second one names.
class Locked
  include Sidekiq::Job
  sidekiq_options lock: "until_executed", lock_args_method: :key

  def self.key(args) = args.first(1)

  def perform(name, file = "notes")
    note("started", name, Process.pid)
    await { File.exist?(file) }
  end
end

Replaces = Class.new(Locked) { sidekiq_options on_conflict: "replace" }
Rejects = Class.new(Locked) { sidekiq_options lock: "while_executing", on_conflict: "reject" }
TwoLocks = Class.new(Locked) { sidekiq_options lock: "until_and_while_executing" }

def accepted(*names) = names.select { Locked.perform_async(_1) }
def cancel_newest = Muster.cancel(Muster.list_jobs.first.id)
def count_locks = Sidekiq.redis { _1.call("KEYS", "*:LOCKED") }.size
def reap = Sidekiq.redis { SidekiqUniqueJobs::Orphans::LuaReaper.new(_1).call }
