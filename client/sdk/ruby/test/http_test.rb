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
    assert_match "via http_proxy 127.0.0.1:#{port} (status 403)", error.message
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

  def test_an_interrupted_wait_asks_only_for_the_time_that_is_left
    ENV.replace("MUSTER_URL" => "http://127.0.0.1:#{@server.addr[1]}")
    { 0 => "30000ms", 20 => "10000ms", 35 => "" }.each do |interrupted_at, expected|
      now = 0
      Muster::HTTP::Deadline.stub(:now, -> { now }) do
        waiter = Thread.new { Muster.wait("0" * 13) }
        socket = @server.accept
        socket.gets("\r\n\r\n")
        now = interrupted_at
        socket.close

        request = answer_request_with_job(state: "completed", attempts: [])
        assert_equal "completed", waiter.value.state
        assert_equal expected, request[/wait=(\w+)/, 1].to_s
      end
    end
  end

  def test_threads_share_a_request_and_do_not_wait_for_one_that_submits_in_a_loop
    busy, socket = start_submits_in_a_loop
    others = Array.new(3) { start_waiting_submit }
    confirm_submits(socket)
    assert_equal 3, confirm_submits(@server.accept).count("lone")
    assert(others.all? { _1.join(5) })
  ensure
    [busy, *others].each { _1.kill.join }
  end

  def test_an_interrupted_submit_holds_up_no_other
    busy, socket = start_submits_in_a_loop
    first, second = Array.new(2) { start_waiting_submit }
    [first, busy].each do |thread|
      thread.report_on_exception = false
      thread.raise(Muster::Stopped)
      assert_raises(Muster::Stopped) { thread.join }
    end
    assert_equal 1, confirm_submits(Timeout.timeout(30) { @server.accept }).count("lone")
    assert second.value.id
    socket.close
  end

  # Returns the thread, and the connection of its first request.
  def start_submits_in_a_loop
    ENV.replace("MUSTER_URL" => "http://127.0.0.1:#{@server.addr[1]}")
    [Thread.new { loop { Muster.submit("busy") } }, @server.accept]
  end

  def start_waiting_submit = Thread.new { Muster.submit("lone") }.tap { Thread.pass until _1.stop? }

  # Answers a request, and returns the kinds of its jobs.
  def confirm_submits(socket)
    jobs = socket.read(socket.gets("\r\n\r\n")[/^content-length: (\d+)/i, 1].to_i).lines
    socket.write("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n", %({"id":"1"}\n) * jobs.size)
    socket.close
    jobs.map { JSON.parse(_1)["kind"] }
  end

  # Returns the head of the request.
  def answer_request_with_job(job)
    socket = @server.accept
    head = socket.gets("\r\n\r\n")
    socket.write("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n#{JSON.generate(job)}")
    socket.close
    head
  end
end
