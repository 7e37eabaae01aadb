# frozen_string_literal: true

require "minitest/autorun"
require "muster"
require "socket"
require "tmpdir"

# Debian lacks the gem opentelemetry-api, so this has the few parts of it that the hook calls.
module OpenTelemetry
  TRACEPARENT = "00-#{"a" * 32}-#{"b" * 16}-01".freeze
  Span = Struct.new(:name, :attributes, :status, :error) do
    def set_attribute(key, value) = attributes[key] = value
    def record_exception(error) = self.error = error
  end

  class << self
    def spans = @spans ||= []
    def tracer_provider = self
    def tracer(*) = self
    def force_flush = spans.clear
    def text_map_propagator = self
    def inject(carrier) = carrier["traceparent"] = TRACEPARENT
    def extract(_carrier) = nil
    def with_current(_context) = yield
    def error(message) = "error: #{message}"

    def in_span(name, attributes:, **)
      yield spans.push(Span.new(name, attributes)).last
    rescue Exception => e # rubocop:disable Lint/RescueException
      spans.last.status = error(e.message)
      raise
    end
  end

  %i[Context Trace Propagation TraceContext Status].each { const_set(_1, self) }
end

# The spans of submits and runs.
class OpenTelemetryTest < Minitest::Test
  def setup
    @jobs = Muster.fake
    Muster.config.hooks = [Muster::OpenTelemetry.new]
    OpenTelemetry.spans.clear
  end

  def test_stop_sends_the_spans
    Muster.submit("any")
    refute_empty OpenTelemetry.spans
    Muster.config.hooks.first.stop
    assert_empty OpenTelemetry.spans
  end

  def teardown = @jobs.restore

  def summarize_span(span)
    [span.name, *span.attributes.values_at("messaging.operation.name", "error.type"), span.status]
  end

  def span_of_run(&handler)
    Muster.register("job", &handler)
    Muster.submit("job").tap { @jobs.run }.then { Muster.cancel(_1.id) }
    summarize_span(OpenTelemetry.spans.last)
  end

  def test_failures_have_their_class
    assert_equal ["run job", "process", "IOError",
                  "error: no"], (span_of_run { raise IOError, "no" })
    assert_equal "Muster::Park", span_of_run { raise Muster::Park }[2]
  end

  def test_other_outcomes_are_no_errors
    [Muster::Snooze.new, Muster::Hold.new(1), Muster::Discard.new].each do |outcome|
      assert_equal ["run job", "process", nil, nil], (span_of_run { raise outcome })
    end
    assert_equal ["run job", "process", nil, nil],
                 (span_of_run { |_, run| Muster.cancel(run.id) && run.check_stop! })
  end

  def test_a_spooled_job_keeps_its_trace
    @jobs.restore
    silent = TCPServer.new("127.0.0.1", 0)
    Muster.config.url = "http://127.0.0.1:#{silent.addr[1]}"
    Muster.config.spool_dir = folder = Dir.mktmpdir("muster-spool-")
    assert_predicate Muster.submit("job", spool: :always), :spooled?
    assert_equal ["submit job", "send", nil, nil], summarize_span(OpenTelemetry.spans.last)
    assert_includes File.read(*Dir["#{folder}/*"]), OpenTelemetry::TRACEPARENT
  ensure
    Muster.config.spool_dir = nil
    FileUtils.remove_entry(folder)
    silent.close
  end

  def test_a_refused_submit
    Muster.submit("job", 1, idempotency_key: "k")
    assert_raises(Muster::SubmitError) { Muster.submit("job", 2, idempotency_key: "k") }
    assert_equal [["submit job", "send", nil], ["submit job", "send", "Muster::SubmitError"]],
                 (OpenTelemetry.spans.map { summarize_span(_1).first(3) })
  end
end
