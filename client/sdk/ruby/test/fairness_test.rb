# frozen_string_literal: true

require "io/wait"
require "minitest/autorun"
require "muster"
require "muster/channel"
require "timeout"

Muster.const_get(:Steps) # as the worker does, so that no job thread has to autoload it

# A job that reports in a loop does not keep the others from the locks that they share.
class FairnessTest < Minitest::Test
  PATIENCE = 30 # seconds

  def setup
    @lock = Muster::FairLock.new
    @gate = Queue.new
  end

  def teardown = @gate.close

  def test_the_channel_serves_waiting_threads_before_one_that_writes_again
    channel, worker = open_channel
    threads = [Thread.new { 2.times { channel.write({ token: "busy", log: "x" * (8 << 20) }) } }]
    worker.wait_readable(PATIENCE) # the first line has begun, and does not fit into the socket
    threads << blocked_thread { channel.write({ token: "report" }) }
    threads << blocked_thread { channel.write_batched({ token: "answer" }, more: false) }
    assert_equal %w[busy report answer busy], Array.new(4) { JSON.parse(worker.gets)["token"] }
    threads.each(&:join)
  end

  def test_a_job_logs_while_another_is_inside_the_logger
    logger = Muster.logger
    blocked_thread { log_in_job(logger) { @gate.pop } }
    reports = []
    blocked_thread { log_in_job(logger) { reports << _1 } }
    assert_match "INFO -- : a line", reports.dig(0, :log)
  end

  def test_the_logger_does_not_swallow_an_interrupt
    logger = Muster.logger
    job = blocked_thread { log_in_job(logger) { @gate.pop } }
    job.raise(Muster::Stopped, "interrupted")
    @gate.close
    assert_equal "interrupted", job.value.dig(:error, :message)
  end

  def test_threads_that_stop_waiting_neither_block_nor_admit_the_next
    holder = blocked_thread { @lock.synchronize { @gate.pop } }
    killed = blocked_thread { @lock.synchronize { flunk } }
    assert_raises(Timeout::Error) { Timeout.timeout(0.01) { @lock.synchronize { flunk } } }
    killed.kill.join
    last = blocked_thread { @lock.synchronize { :entered } }
    assert_predicate last, :alive?
    holder.kill
    assert_equal :entered, last.join(PATIENCE)&.value
  end

  def test_a_forked_child_does_not_wait_for_the_threads_of_its_parent
    2.times { blocked_thread { @lock.synchronize { @gate.pop } } }
    child = fork { Timeout.timeout(PATIENCE) { @lock.synchronize { exit!(true) } } }
    assert_predicate Process.wait2(child).last, :success?
  end

  private

  # Starts a thread, and returns it once it waits or has ended.
  def blocked_thread(&block)
    thread = Thread.new(&block)
    Thread.pass until thread.stop?
    thread
  end

  # Returns a channel and the worker's end of it, after the hello.
  def open_channel
    ours, worker = UNIXSocket.pair
    ours.autoclose = false
    ENV["MUSTER_CHANNEL"] = ours.fileno.to_s
    [Muster::Channel.new({}), worker.tap(&:gets)]
  end

  # Returns the job's answer. The block gets its reports.
  def log_in_job(logger, &block)
    Muster.register("log") { logger.info("a line") }
    Muster::Run.new({ "kind" => "log" }, &block).perform
  end
end
