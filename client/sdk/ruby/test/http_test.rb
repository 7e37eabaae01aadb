# frozen_string_literal: true

require "minitest/autorun"
require "muster"

# What Net::HTTP adds. The conformance suite has the rest.
class HTTPTest < Minitest::Test
  def setup
    @environment = ENV.to_h
    @server = TCPServer.new("127.0.0.1", 0)
  end

  def teardown
    ENV.replace(@environment)
    @server.close
  end

  def test_an_error_names_the_proxy
    port = @server.addr[1]
    ENV.replace("http_proxy" => "http://user:secret@127.0.0.1:#{port}",
                "MUSTER_URL" => "http://0.0.0.0:#{port}") # 127.0.0.1 would bypass the proxy
    proxy = Thread.new do
      @server.accept.tap { _1.write("HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n") }
    end
    error = assert_raises(Muster::SubmitError) { Muster.submit("any") }
    assert_match "through the http_proxy 127.0.0.1:#{port} answered", error.message
    refute_match "secret", error.message
    proxy.value.close
  end

  def test_a_job_that_awaits_a_ready_job_warns_once
    ENV.replace("MUSTER_URL" => "http://127.0.0.1:#{@server.addr[1]}")
    Muster::Client.send(:remove_const, :PATIENCE)
    Muster::Client.const_set(:PATIENCE, 0)
    Muster.register("outer") { Muster.result("0" * 13) }
    { %w[scheduled running] => 0, %w[scheduled ready ready] => 1 }.each do |states, warnings|
      web = Thread.new do
        [*states, "completed"].each { answer_request_with_job(state: _1, attempts: []) }
      end
      logs = []
      _, said = capture_io { Muster::Run.new({ "kind" => "outer" }) { logs << _1 }.perform }
      assert_equal [warnings] * 2, [said, logs.join].map { _1.scan("queue_slots").size }
      web.join
    end
  end

  def answer_request_with_job(job)
    socket = @server.accept
    socket.gets("\r\n\r\n")
    socket.write("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n#{JSON.generate(job)}")
    socket.close
  end
end
