// Checks args with a Standard Schema (https://standardschema.dev), such as Zod or Valibot.
import { invalidError } from "./errors.js";
import { type Converted, decode, encode, formatValuePath } from "./json.js";

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

type Checked<Output> =
  { readonly value: Output; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

export interface Schema<Input = unknown, Output = Input> {
  readonly "~standard": {
    readonly validate: (value: unknown) => Checked<Output> | Promise<Checked<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

const ISSUES_SHOWN = 5;

function describeUncoercedValue(root: string, { path, complaint }: Converted): string {
  return `${formatValuePath(root, path)} ${complaint} or let the schema coerce it`;
}

function describeIssue(root: string, issue: Issue, converted: readonly Converted[]): string {
  const keys = Array.from(issue.path ?? [], (part) => (typeof part === "object" ? part.key : part));
  const place = formatValuePath(root, keys);
  const cause = converted.find(({ path }) => formatValuePath(root, path) === place);
  return `${cause ? describeUncoercedValue(root, cause) : place}: ${issue.message}`;
}

/** Returns the schema's output, or throws an error that names the wrong fields. */
export async function validate<Output>(
  schema: Schema<unknown, Output>,
  value: unknown,
  root: string,
  converted: readonly Converted[] = [],
): Promise<Output> {
  const checked = await schema["~standard"].validate(value);
  if (!checked.issues) return checked.value;
  const shown = Array.from(checked.issues).slice(0, ISSUES_SHOWN);
  throw invalidError(shown.map((issue) => describeIssue(root, issue, converted)).join("; "));
}

/** Returns the args as JSON. The schema checks what the worker will get, not what was passed. */
export async function encodeWithSchema(
  schema: Schema,
  args: unknown,
  root: string,
  jsonb: boolean,
): Promise<string> {
  const converted: Converted[] = [];
  const text = encode(args, root, { converted, jsonb });
  const output = await validate(schema, decode(text), root, converted);
  for (const value of converted) {
    const arrived = value.path.reduce((parent, key) => Object(parent)[key], output);
    if (arrived === value.arrivesAs) throw invalidError(describeUncoercedValue(root, value));
  }
  return text;
}
