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
end
