# frozen_string_literal: true

# The application of test_sidekiq_crashes.py.
require "fileutils"
require "pathname"
require "socket"
require_relative "common"

BUFFER = Queue.new

# Runs until the test lets it finish, or until its process is told to be quiet.
class Bystander
  include Sidekiq::Job
  sidekiq_options retry: false

  def perform(name)
    note("start", name, Process.pid)
    await { File.exist?("finish") || ENV.key?("QUIET") }
    BUFFER << name
  end
end

# Kills its process, as running out of memory would.
class Crasher
  include Sidekiq::Job

  def perform
    note("crash")
    Process.kill(:PROF, Process.pid)
  end
end

# Yields the port that the first process got, so that all processes ask for the same one.
def listen(name)
  server = yield File.exist?(name) ? File.read(name).to_i : 0
  File.write(name, server.local_address.ip_port) unless File.exist?(name)
  Thread.new { Socket.accept_loop(server) { |client| (client << Process.pid).close } }
end

Sidekiq.configure_server do |config|
  config.on(:quiet) do
    note("quiet", Process.pid)
    ENV["QUIET"] = "1"
  end
  next unless ENV.key?("PROBES")

  config.on(:startup) do
    listen("tcp.port") { TCPServer.new("127.0.0.1", _1) }
    listen("socket.port") { Socket.tcp_server_sockets("127.0.0.1", _1).first }
    FileUtils.touch(%w[a.alive b.alive c.alive])
    note("listening", Process.pid)
  end
  config.on(:shutdown) do
    File.delete("a.alive")
    FileUtils.rm_f("b.alive")
    Pathname("c.alive").delete
    note("flush", BUFFER.pop) until BUFFER.empty?
  end
end
