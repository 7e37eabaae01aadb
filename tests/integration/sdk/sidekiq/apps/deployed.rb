# frozen_string_literal: true

require_relative "common"

def wait_for_file(name) = await { File.exist?(name) }

# Runs until a file exists.
class Waits
  include Sidekiq::Worker

  def perform(file, stubborn = nil)
    note("start", Process.pid)
    wait_for_file(file)
    note("end", file)
  rescue Sidekiq::Shutdown
    note("stopped", file)
    stubborn ? sleep : raise
  end
end

Sidekiq.configure_server do |config|
  trap("TERM") { note("hook", "trap") }
  trap("USR1") { Thread.new { Sidekiq::CLI.instance.launcher.quiet } }
  config.on(:quiet) { note("hook", "quiet") }
  config.on(:shutdown) do
    note("hook", "shutdown")
    File.write("shutdown", "")
    wait_for_file("flushed") if ENV.key?("SLOW_HOOK")
  end
  at_exit { note("hook", "at_exit") }
  Process.kill("TSTP", Process.pid) if ENV.key?("EARLY_TSTP")
end
