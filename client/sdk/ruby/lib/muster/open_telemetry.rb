# frozen_string_literal: true

module Muster
  # A hook that makes a span for each submit and each run, joined by the job's traceparent.
  # The application loads the gem opentelemetry-api.
  class OpenTelemetry
    def initialize(tracer_provider = ::OpenTelemetry.tracer_provider)
      @provider = tracer_provider
      @tracer = tracer_provider.tracer("muster-jobs", VERSION)
      @propagator = ::OpenTelemetry::Trace::Propagation::TraceContext.text_map_propagator
    end

    def submit(submissions)
      return yield unless (first = submissions.first)

      more = submissions.one? ? {} : { "messaging.batch.message_count" => submissions.size }
      in_span("submit #{first.kind}", :producer, first.options[:queue], more) do |span|
        carrier = {}
        @propagator.inject(carrier)
        submissions.each { _1.options[:traceparent] ||= carrier["traceparent"] }
        outcomes = yield
        error = outcomes.grep(SubmitError).first
        record_failure(span, error) if error
      end
    end

    def run(run, &action)
      parent = @propagator.extract({ "traceparent" => run.traceparent }.compact)
      more = { "messaging.message.id" => run.id, "muster.attempt" => run.attempt }
      ::OpenTelemetry::Context.with_current(parent) do
        in_span("run #{run.kind}", :consumer, run.queue, more, run, &action)
      end
    end

    # Sends the remaining spans. Only the SDK's provider can do that.
    def stop = (@provider.force_flush if @provider.respond_to?(:force_flush))

    private

    def in_span(name, kind, queue, more, run = nil)
      operation = run ? "process" : "send"
      attributes = { "messaging.system" => "muster", "messaging.operation.type" => operation,
                     "messaging.operation.name" => operation,
                     "messaging.destination.name" => (queue || "default").to_s, **more }
      raised = nil
      @tracer.in_span(name, kind:, attributes:) do |span|
        yield span
      rescue Exception => e # rubocop:disable Lint/RescueException
        raised = e # the tracer would take a Snooze for a failure, too
        failure = run ? run.failure(e) : e
        record_failure(span, failure) if failure
      end
      raise raised if raised
    end

    def record_failure(span, error)
      span.set_attribute("error.type", error.class.to_s)
      span.record_exception(error)
      span.status = ::OpenTelemetry::Trace::Status.error(error.message)
    end
  end
end
