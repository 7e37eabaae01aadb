# frozen_string_literal: true

# Jobs with throttles. Servers load the plugin after muster, and producers before it.
require "logger"
require_relative "throttled_gem" unless defined?(Sidekiq::CLI)
require_relative "jobs"
require_relative "throttled_gem"

# Runs until the file `gate` exists.
class Limited
  include Sidekiq::Worker
  sidekiq_options retry: false

  def self.throttle(**options) = Sidekiq::Throttled::Registry.add(name, **options)

  def perform(key, gate = ".")
    note("order", key)
    note(key, "start", Process.pid)
    await { File.exist?(gate) }
    note(key, "end", Process.pid)
    Sidekiq::Throttled::Registry.get(self.class.name)&.finalize!(key)
  end
end

{ ByClass: {},
  ByKey: { key_suffix: proc { |key| key } },
  ByServerKey: { key_suffix: proc { |key| Sidekiq.server? ? key : raise("no database") } },
  Broken: { key_suffix: proc { raise "no such user" } },
  Scheduled: { requeue_with: :schedule },
  Moved: { key_suffix: proc { |key| key }, to: "slow" } }.each do |name, options|
  Object.const_set(name, Class.new(Limited)).throttle(**options)
end
