// The definition of a kind of job: its args, its options and its handler.
import type { NewJobs } from "./backend.js";
import { currentBackend, spooledHandle, Submitted } from "./client.js";
import { invalidError, Park, SubmitError, SubmitManyError } from "./errors.js";
import type { AnyJob, FailureHandler, Handler, JobFailure, StoredResult } from "./handler.js";
import { runInsideHooks } from "./hooks.js";
import { decodeWithReaderOrFalse, encode } from "./json.js";
import {
  checkName,
  checkOptions,
  computeKeyOptions,
  type JobOptions,
  mergeOptions,
  SUBMIT_ONLY_OPTIONS,
  type SubmitOptions,
} from "./options.js";
import { encodeWithSchema, type Schema } from "./schema.js";
import { state } from "./state.js";
import { type Sql, submitInSql, type SubmittedInSql } from "./transport/sql.js";
import { idempotencyKeyOf } from "./transport/submit.js";

export interface JobSpec<Args, Result, Input> extends Omit<JobOptions<Input>, "onFailure"> {
  /** Checks the args at the submit, and again before the run. */
  args?: Schema<Input, Args> | Schema<unknown, Args>;
  /** The handler. `handle()` can set it later instead, in a file that only the worker imports. */
  run?: Handler<Args, Result>;
  /**
   * What runs when the job has failed for good: a function, the kind of another job, or `true` if
   * `handleFailure()` will set the function.
   */
  onFailure?: FailureHandler<Args> | boolean | string | undefined;
}

type InSql<Input = unknown> = SubmitOptions<Input> & { sql: Sql };

const BRAND = Symbol.for("muster.Job");

/** `Input` is what is submitted, and `Args` what the schema makes of it for the handler. */
export class Job<Args = unknown, Result = unknown, Input = Args> {
  readonly kind: string;
  readonly options: Readonly<JobOptions>;
  readonly schema: Schema<unknown, Args> | undefined;
  /** Undefined until `run` or `handle()` sets it. */
  handler: Handler<Args, Result> | undefined;
  /** The job KIND:failed, which runs the failure handler. */
  readonly failureJob: Job<Args, unknown, unknown> | undefined;

  constructor(kind: string, { args, run, onFailure, ...rest }: JobSpec<Args, Result, Input>) {
    const options = rest as JobOptions;
    checkName(kind, "the job kind");
    if (onFailure === true || typeof onFailure === "function")
      this.failureJob = new Job(`${kind}:failed`, { args, queue: options.queue });
    if (onFailure) options.onFailure = this.failureJob?.kind ?? (onFailure as string);
    const checked = checkOptions(kind, options);
    for (const name of SUBMIT_ONLY_OPTIONS)
      if (name in checked)
        throw invalidError(
          `${kind}: the ${name} option cannot be set in job(); pass it when submitting the job`,
        );
    if (args !== undefined && typeof args?.["~standard"]?.validate !== "function")
      throw invalidError(
        `${kind}: the args option must be a Standard Schema validator, such as z.object({ ... })`,
      );
    this.kind = kind;
    this.options = options;
    this.schema = args;
    if (run !== undefined) this.handle(run);
    if (typeof onFailure === "function") this.handleFailure(onFailure);
    Object.defineProperty(this, BRAND, { value: true });
  }

  /** Gives the type of the result, for a definition without `run`. */
  returns<Declared>(): Job<Args, Declared, Input> {
    return this as unknown as Job<Args, Declared, Input>;
  }

  /** Sets the handler, and returns this job. */
  handle(handler: Handler<Args, Result>): this {
    if (typeof handler !== "function")
      throw invalidError(`${this.kind}: the handler is not a function`);
    this.handler = handler;
    return this;
  }

  /** Sets the failure handler of a definition with `onFailure: true`, and returns this job. */
  handleFailure(handler: FailureHandler<Args>): this {
    // The definition must declare it, because the submitting process may not load the handler.
    if (!this.failureJob)
      throw invalidError(
        `${this.kind}: handleFailure() requires \`onFailure: true\` in the job definition`,
      );
    if (typeof handler !== "function")
      throw invalidError(`${this.kind}: the handler is not a function`);
    this.failureJob.handle((args, run) => handler(args, parseFailureMeta(run.meta), run));
    return this;
  }

  /** Resolves when the job is stored or spooled; with `sql`, it is stored at the commit. */
  submit(args: Input, options: InSql<Input>): Promise<SubmittedInSql>;
  submit(args: Input, options?: SubmitOptions<Input>): Promise<Submitted<StoredResult<Result>>>;
  async submit(args: Input, options: Partial<InSql<Input>> = {}): Promise<unknown> {
    return (await this.#submit([args], options, false))[0];
  }

  /** Submits a job for each element. If any args are not JSON or fail the schema, none is sent. */
  submitMany(args: Iterable<Input>, options: InSql<Input>): Promise<SubmittedInSql[]>;
  submitMany(
    args: Iterable<Input>,
    options?: SubmitOptions<Input>,
  ): Promise<Submitted<StoredResult<Result>>[]>;
  async submitMany(args: Iterable<Input>, options: Partial<InSql<Input>> = {}): Promise<unknown> {
    if (typeof args !== "object" || !(Symbol.iterator in Object(args)))
      throw invalidError(`${this.kind}: submitMany() expects an array of args, one entry per job`);
    return this.#submit([...args], options, true);
  }

  #submit(all: Input[], { sql, ...own }: Partial<InSql<Input>>, many: boolean): Promise<unknown[]> {
    const { kind, schema } = this;
    const merged = mergeOptions(this.options, own as SubmitOptions);
    const submission = { kind, args: all, options: merged };
    return runInsideHooks("submit", submission, async () => {
      const options = checkOptions(kind, submission.options);
      // muster cannot tell, since a job without a key is sent with a generated one.
      if (options.idempotencyUntil && !options.idempotencyKey)
        throw invalidError(`${kind}: the idempotencyUntil option requires idempotencyKey`);

      const jsonb = sql !== undefined;
      const args: string[] = [];
      for (const [i, value = {}] of all.entries()) {
        const root = many ? `${kind}: args[${i}]` : `${kind}: args`;
        if (schema) args.push(await encodeWithSchema(schema, value, root, jsonb));
        else args.push(encode(value, root, { jsonb }));
      }
      const keys = computeKeyOptions(kind, submission.options, all);
      const jobs = { definition: this, args, options, keys, many, spool: submission.options.spool };
      if (!jsonb) return storeJobs(jobs);

      if (typeof sql !== "function")
        throw invalidError(`${kind}: the sql option must be a function that takes (text, values)`);
      if (!state.fake) return submitInSql(sql, jobs);

      const stored = await storeJobs(jobs);
      return stored.map(({ id }, i) => ({ idempotencyKey: idempotencyKeyOf(jobs, i) ?? id }));
    });
  }
}

function parseFailureMeta(meta = ""): JobFailure {
  const failure = decodeWithReaderOrFalse<JobFailure>(
    (json) => typeof json.id === "string" && json,
    meta,
  );
  if (failure) return failure;
  throw new Park(
    "no failure details found in the job's meta; failure handlers cannot be submitted directly",
  );
}

export async function storeJobs(jobs: NewJobs): Promise<Submitted[]> {
  const outcomes = await currentBackend().submit(jobs);
  const results = outcomes.map((outcome) => {
    if ("id" in outcome) return new Submitted(outcome);
    return outcome instanceof SubmitError ? outcome : spooledHandle(outcome.idempotencyKey);
  });
  const first = results.find((result) => result instanceof SubmitError);
  if (first) throw jobs.many ? new SubmitManyError(results, first) : first;
  return results as Submitted[];
}

/** Defines a kind of job. The types come from `args` and `run`, or are given as parameters. */
export function job<Args = void, Result = unknown, Input = Args>(
  kind: string,
  spec: JobSpec<Args, Result, Input> = {},
): Job<Args, Result, Input> {
  if (typeof spec !== "object")
    throw invalidError(
      `job() expects an options object, for example: job("${kind}", { run: handler })`,
    );
  return new Job(kind, spec);
}

export function isJob(value: unknown): value is AnyJob {
  return BRAND in Object(value);
}
