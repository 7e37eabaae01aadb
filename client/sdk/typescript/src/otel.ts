// OpenTelemetry: a span for each submit and each run, joined by the job's traceparent.
import { classNameOf, isFailure } from "./errors.js";
import type { Run } from "./handler.js";
import type { Hooks } from "./hooks.js";

interface SpanContext {
  traceId: string;
  spanId: string;
  traceFlags: number;
  isRemote?: boolean;
}

interface Span {
  spanContext(): SpanContext;
  recordException(error: Error | string): void;
  setAttribute(name: string, value: string): unknown;
  setStatus(status: { code: number; message?: string }): unknown;
  end(): void;
}

/** The part of `@opentelemetry/api` that is used, so that the library does not depend on it. */
export interface OpenTelemetryApi<Context> {
  context: {
    active(): Context;
    with(context: Context, action: () => unknown): unknown;
  };
  trace: {
    getTracer(name: string): {
      startSpan(name: string, options: object, parent: Context): Span;
    };
    setSpan(context: Context, span: Span): Context;
    setSpanContext(context: Context, span: SpanContext): Context;
  };
}

const PRODUCER = 3;
const CONSUMER = 4;
const STATUS_ERROR = 2;

/**
 * Returns the hooks that make the spans. Write `configure({ hooks: [openTelemetry(api)] })`, after
 * `import * as api from "@opentelemetry/api"`.
 */
export function openTelemetry<Context>({ context, trace }: OpenTelemetryApi<Context>): Hooks {
  const tracer = trace.getTracer("muster-jobs");

  async function runInSpan<T>(span: Span, next: () => Promise<T>, run?: Run): Promise<T> {
    try {
      return (await context.with(trace.setSpan(context.active(), span), next)) as T;
    } catch (error) {
      if (!isFailure(error, run?.signal?.reason?.code)) throw error;
      span.setAttribute("error.type", classNameOf(error) ?? "_OTHER");
      span.recordException(error instanceof Error ? error : String(error));
      span.setStatus({ code: STATUS_ERROR, message: String(error) });
      throw error;
    } finally {
      span.end();
    }
  }

  function parentContext(traceparent: string | undefined): Context {
    const [, traceId, spanId, flags] = traceparent?.split("-") ?? [];
    if (!traceId || !spanId || !flags) return context.active();
    const remote = { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true };
    return trace.setSpanContext(context.active(), remote);
  }

  return {
    submit({ kind, args, options }, next) {
      const attributes = {
        "messaging.system": "muster",
        "messaging.operation.name": "send",
        "messaging.operation.type": "send",
        "messaging.destination.name": options.queue ?? "default",
        ...(args.length !== 1 && { "messaging.batch.message_count": args.length }),
      };
      const span = tracer.startSpan(
        `submit ${kind}`,
        { kind: PRODUCER, attributes },
        context.active(),
      );
      const { traceId, spanId, traceFlags } = span.spanContext();
      // Without an SDK, the IDs are all zeros, which is not a valid traceparent.
      if (/[^0]/.test(traceId))
        options.traceparent ??= `00-${traceId}-${spanId}-0${traceFlags & 1}`;
      return runInSpan(span, next);
    },
    run(run, next) {
      const attributes = {
        "messaging.system": "muster",
        "messaging.operation.name": "process",
        "messaging.operation.type": "process",
        "messaging.destination.name": run.queue,
        "messaging.message.id": run.id,
        "muster.attempt": run.attempt,
      };
      const parent = parentContext(run.traceparent);
      const span = tracer.startSpan(`run ${run.kind}`, { kind: CONSUMER, attributes }, parent);
      return runInSpan(span, next, run);
    },
  };
}
