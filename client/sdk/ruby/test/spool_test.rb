# frozen_string_literal: true

require "io/wait"
require "json"
require "minitest/autorun"
require "socket"
require "timeout"
require "tmpdir"

# The spool with Ruby's forks, exits and interrupts. The conformance suite has the rest.
class SpoolTest < Minitest::Test
  def setup
    @folder = Dir.mktmpdir("muster-spool-")
    @server = TCPServer.new("127.0.0.1", 0)
    @sockets = []
  end

  def teardown
    Process.kill(:KILL, -@program.pid) # it would wait for its jobs
    [@server, *@sockets, @program].each(&:close)
    FileUtils.remove_entry(@folder)
  end

  { fork: "exit! if fork", daemon: "Process.daemon(true, true)",
    trap: "trap(:USR1) { exit! if fork }; Process.kill(:USR1, $$)" }.each do |name, code|
    define_method(:"test_a_child_by_#{name}_takes_over_from_a_parent_that_had_the_lock") do
      start("Muster.submit('a', spool: :always); gets; #{code}; gets")
      unanswered = next_submit
      @program.puts
      assert_equal unanswered, next_submit
    end
  end

  def test_a_file_that_a_survey_misses_counts_towards_the_limit
    start(<<~RUBY)
      Muster.config.spool_max_files = 1
      folder = Muster::Spool::Folder.new(Muster.config, nil).tap(&:survey)
      def folder.each_name = add("during the listing", 0, sync: false)
      folder.survey
      puts((folder.add("over", 0, sync: false) rescue $!.message))
    RUBY
    assert_equal "the spool is full; increase spool_max_files\n", @program.read
  end

  def test_a_submit_in_the_last_exit_hook_is_delivered
    start("at_exit { Muster.submit('late', spool: :always) }")
    assert_equal "late", next_submit["kind"]
  end

  def test_later_exit_hooks_do_not_repeat_a_wait_that_has_timed_out
    start(<<~RUBY)
      Muster.logger.level = :fatal
      [300, 0.01].each do |timeout|
        at_exit { Muster.config.timeout = timeout; Muster.submit("a", spool: :always) }
      end
    RUBY
    assert @program.wait_readable(30)
  end

  def test_the_process_exits_although_killing_the_spools_thread_raises
    start(<<~RUBY)
      BUSY = Queue.new
      def (Muster.client.spool.folder).survey
        sleep if BUSY.close
      ensure
        raise "from a cleanup, as in RubyGems' require"
      end
      Muster.logger.level = :fatal
      BUSY.pop
    RUBY
    has_exited = @program.wait_readable(30)
    Process.kill(:KILL, @program.pid)
    assert has_exited
  end

  def test_the_timeout_of_the_application_leaves_no_file
    start(<<~RUBY)
      File.prepend(Module.new { def fsync = sleep })
      Muster.config.timeout = 0.01
      p((Timeout.timeout(0.2) { Muster.submit("a") } rescue $!.class))
    RUBY
    assert_equal ["Timeout::Error\n", []], [@program.read, Dir.children(@folder)]
  end

  def test_a_bulk_is_one_file_and_plain_jobs_have_no_id
    start(<<~RUBY)
      class Note; include Muster::Job; muster_options spool: :always; end
      sent = Muster.bulk { 3.times { Note.perform_async(_1) } }
      Muster.bulk { Note.perform_async || raise } rescue nil
      p [sent.uniq.count(&:spooled?), sent.inspect.class, Note.perform_async, Note.perform_bulk([[]])]
      p Muster::ScheduleEntry.build("note", job: Note, every: 60).key?(:spool)
    RUBY
    assert_equal ["[3, String, nil, [nil]]\n", "false\n"], Array.new(2) { @program.gets }
    assert_equal([3, 1, 1], Dir["#{@folder}/*"].map { File.readlines(_1).size })
  end

  def test_an_empty_setting_overrides_the_variable
    start("p [nil, false, ''].map { Muster.config.spool_dir = _1; Muster.config.spool_dir }")
    assert_equal "[nil, nil, nil]\n", @program.gets
  end

  def test_the_words_for_fail_fast
    start("p %w[On yes OFF No].map { ENV['MUSTER_FAIL_FAST'] = _1; Muster.config.fail_fast }")
    assert_equal "[true, true, false, false]\n", @program.gets
  end

  def test_a_missing_id_is_explained
    start("Muster.result(nil) rescue puts $!.message")
    assert_match(/transaction.*spool: false/, @program.gets)
  end

  def start(code)
    environment = { "MUSTER_SPOOL" => @folder, "RUBYLIB" => "#{__dir__}/../lib",
                    "MUSTER_URL" => "http://127.0.0.1:#{@server.addr[1]}" }
    @program = IO.popen(environment, ["ruby", "-rmuster", "-e", "$>.sync = true; #{code}"], "r+",
                        pgroup: true)
  end

  # Returns the job of the next submit, and leaves that unanswered.
  def next_submit
    @sockets << (socket = Timeout.timeout(30) { @server.accept })
    length = socket.gets("\r\n\r\n")[/^content-length: (\d+)/i, 1]
    length ? JSON.parse(socket.read(length.to_i)) : next_submit
  end
end
