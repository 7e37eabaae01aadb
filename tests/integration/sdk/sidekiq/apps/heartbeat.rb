# frozen_string_literal: true

# Looks for its own process, as exporters and health checks do.
require_relative "jobs"

# Notes the process title.
class Title < Echo
  def perform
    await { File.read("/proc/self/cmdline").include?("busy") }
    note("title", File.read("/proc/self/cmdline"), Process.pid)
  end
end

# The address is not in REDIS_URL. A call that waits for a frozen Redis would outlast the test.
redis = { url: "unix://#{Dir.pwd}/redis.sock", timeout: 3600 }
Sidekiq.configure_client { _1.redis = redis }
Sidekiq.configure_server do |config|
  config.redis = redis
  config.on(:heartbeat) { note("heartbeat") }
  config.on(:beat) { note("beat") } if Sidekiq::VERSION >= "7"
  Sidekiq::Launcher.define_method(:sleep) { |_| Kernel.sleep(0.2) } # between beats
  at_exit { sleep 0.5 } # so that the heartbeat continues after the launcher has stopped
end
