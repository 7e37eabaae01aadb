# frozen_string_literal: true

module Muster
  # A hook that makes a span for each submit and each run, joined by the job's traceparent.
  # The application loads the gem opentelemetry-api.
  class OpenTelemetry
    def initialize(tracer_provider = ::OpenTelemetry.tracer_provider)
      @tracer = tracer_provider.tracer("muster-jobs", VERSION)
      @propagator = ::OpenTelemetry::Trace::Propagation::TraceContext.text_map_propagator
    end

    def submit(submissions)
      return yield unless (first = submissions.first)

      more = submissions.one? ? {} : { "messaging.batch.message_count" => submissions.size }
      in_span("submit #{first.kind}", :producer, first.options[:queue], more) do
        @propagator.inject(carrier = {})
        submissions.each { _1.options[:traceparent] ||= carrier["traceparent"] }
        yield
      end
    end

    def run(run, &action)
      parent = @propagator.extract({ "traceparent" => run.traceparent }.compact)
      more = { "messaging.message.id" => run.id, "muster.attempt" => run.attempt }
      ::OpenTelemetry::Context.with_current(parent) do
        in_span("run #{run.kind}", :consumer, run.queue, more, &action)
      end
    end

    private

    def in_span(name, kind, queue, more)
      attributes = { "messaging.system" => "muster",
                     "messaging.operation.type" => kind == :producer ? "send" : "process",
                     "messaging.destination.name" => (queue || "default").to_s, **more }
      outcome = nil
      @tracer.in_span(name, kind:, attributes:) do
        yield
      rescue Discard, Snooze, Hold => e
        outcome = e # no failure, so the span must not see it
      end
      raise outcome if outcome
    end
  end
end
