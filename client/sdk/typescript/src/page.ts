// muster's web page at a path of the application, behind its login: a proxy to `muster web`.
import { invalidError } from "./errors.js";
import { state } from "./state.js";
import { baseUrls, buildHeaders, classifyFetchError, DOT_DOT } from "./transport/http.js";

type User = string | null | undefined | false;

export interface PageOptions<In extends Request = Request> {
  /** The path at which the page is mounted: "/admin/jobs". */
  base: string;
  /** Asked on every request: a name for the audit log, or nothing to answer 404. */
  user: (request: In) => User | PromiseLike<User>;
  /** Default: the library's token. Pausing and retrying need the role `operate`. */
  token?: string | undefined;
}

const BODY_MAX_BYTES = 16 << 20; // muster web's default
const ANSWER_MS = 65_000; // muster web gives up after a minute at most
const REQUEST_HEADERS = ["accept", "content-type", "idempotency-key", "last-event-id"];
const RESPONSE_HEADERS =
  /^(content-(type|security-policy)|cache-control|referrer-policy|x-content-type-options|retry-after|muster-missing-shards)$/;
const VIEW_WITH_SLASH = /^\/(?!metrics|healthz|readyz)([a-z]+)\/$/;

function problemResponse(status: number, code: string, detail: string): Response {
  const headers = {
    "content-type": "application/problem+json",
    "cache-control": "no-store",
  };
  return new Response(JSON.stringify({ status, code, detail }), { status, headers });
}

/** Whether the request comes from a page of this site, by headers that pages cannot forge. */
function isSameOrigin({ headers, url }: Request): boolean {
  const [site, origin] = [headers.get("sec-fetch-site"), headers.get("origin")];
  if (site && site !== "none") return site === "same-origin"; // a proxy may have changed Host
  if (!origin || origin === "null") return Boolean(site);
  // The scheme is left out, since a proxy in front of the application may have ended TLS.
  const hosts = [headers.get("host") ?? new URL(url).host, headers.get("x-forwarded-host")];
  const normalize = (host: string) =>
    host.toLowerCase().replace(/^https?:\/\/|:(80|443)$|,.*/g, "");
  return hosts.some((host) => host && normalize(host) === normalize(origin));
}

/**
 * Answers a request that must not reach muster web. Only the end of `route` counts, since
 * muster web also takes it after its own --base-path.
 */
function responseIfNotForwarded(
  request: Request,
  route: string,
  query: URLSearchParams,
): Response | undefined {
  const changes = request.method !== "GET" && request.method !== "HEAD";
  if (changes && !isSameOrigin(request))
    return problemResponse(403, "denied", "cross-site requests cannot make changes");
  if (DOT_DOT.test(route)) return problemResponse(400, "invalid", "the path must not contain '..'");
  if (query.has("wait") || route.endsWith("/v1/jobs/bulk"))
    return problemResponse(
      400,
      "invalid",
      "requests that wait for jobs or submit them in bulk must be sent directly to muster web",
    );
  if (changes && route.endsWith("/v1/session"))
    return problemResponse(
      403,
      "denied",
      "sign-in and sign-out are handled by the host application",
    );
  // These routes answer with the values that --hide hides.
  if (/\/v1\/jobs\/[^/]+\/(replay|steps)$/.test(route))
    return problemResponse(403, "denied", "step requests must be sent directly to muster web");
  // Without this stream the page polls, and holds no connection of the application.
  return route.endsWith("/v1/events") ? new Response(null, { status: 204 }) : undefined;
}

/** Returns the request's body, or undefined if it is too large. */
async function readBody({ body }: Request): Promise<Blob | undefined> {
  const parts: BlobPart[] = [];
  const reader = body?.getReader();
  let bytes = 0;
  while (true) {
    const part = (await reader?.read())?.value;
    if (!part) return new Blob(parts);
    bytes += part.length;
    if (bytes > BODY_MAX_BYTES) return undefined;
    parts.push(part);
  }
}

/** Sends a request to muster web. It tries the next URL only if the request cannot have arrived. */
async function fetchWithFailover(path: string, init: RequestInit): Promise<Response | undefined> {
  const [urls, first] = [baseUrls(), state.failovers];
  for (let n = first; n < first + urls.length; n++) {
    const reply = await fetch(urls[n % urls.length] + path, init).catch(classifyFetchError);
    if (!("sent" in reply)) return reply;
    state.failovers = n + 1;
    if (reply.sent) break;
  }
  return undefined;
}

async function forward(request: Request, path: string, own: object): Promise<Response> {
  const body = await readBody(request);
  if (!body) return problemResponse(413, "too_big", "the request body is larger than 16 MiB");
  const sent = [...request.headers].filter(([name]) => REQUEST_HEADERS.includes(name));
  const reply = await fetchWithFailover(path, {
    method: request.method,
    headers: { ...Object.fromEntries(sent), ...own },
    body: body.size ? body : null,
    cache: "no-store",
    redirect: "manual",
    signal: AbortSignal.timeout(ANSWER_MS),
  });
  if (!reply)
    return problemResponse(502, "unreachable", "muster web is not responding; check MUSTER_URL");
  if (reply.status === 401 || reply.status === 421) {
    await reply.body?.cancel();
    return problemResponse(
      502,
      "denied",
      "muster web rejected the application's token; pass a valid token to page()",
    );
  }
  const passed = new Headers([...reply.headers].filter(([name]) => RESPONSE_HEADERS.test(name)));
  // A shared cache would serve the page's files without the login.
  if (passed.get("cache-control")?.includes("public"))
    passed.set("cache-control", "private, max-age=31536000, immutable");
  return new Response(reply.body, { status: reply.status, headers: passed });
}

/** Only ASCII matters for routes, and decodeURIComponent() would throw at wrong UTF-8. */
function decodePath(path: string): string {
  return path.replace(/%([0-7][\da-f])/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
}

/** Returns the path as muster web may get it from a proxy that normalizes paths. */
function routeOf(path: string): string {
  const parts = decodePath(path).split(/[/\\]/);
  return `/${parts.filter((part) => part && part !== ".").join("/")}`;
}

/**
 * Where to redirect an address from which the page's relative links would fail, because Next.js has
 * dropped or added a final slash. The result is relative, since Next.js hides its `basePath`.
 */
function redirectTarget(base: string, path: string, search: string): string | undefined {
  if (!path) return `./${base.split("/").pop()}/home${search}`;
  const view = VIEW_WITH_SLASH.exec(path)?.[1];
  return view && `../?view=${view}${search.replace("?", "&")}`;
}

/** Returns the handlers of a route for `base` and all paths below it. All four are the same. */
export function page<In extends Request = Request>(
  options: PageOptions<In>,
): Record<"GET" | "POST" | "PUT" | "DELETE", (request: In) => Promise<Response>> {
  if (typeof options?.user !== "function" || !options.base?.startsWith?.("/"))
    throw invalidError(
      "page() requires the base and user options, for example: " +
        'page({ base: "/admin/jobs", user: (request) => usernameOrNull })',
    );
  const base = options.base.replace(/\/+$/, "");

  async function handle(request: In): Promise<Response> {
    const user = await options.user(request);
    if (!user) return problemResponse(404, "not_found", "not found");
    if (typeof user !== "string")
      throw invalidError("the user callback must return a username or null");
    const { pathname, search, searchParams } = new URL(request.url);
    if (!`${pathname}/`.startsWith(`${base}/`))
      return problemResponse(
        400,
        "invalid",
        `the path is outside the base path ${base} passed to page()`,
      );
    const path = pathname.slice(base.length);
    const route = routeOf(path);
    const own = responseIfNotForwarded(request, route, searchParams);
    if (own) return own;
    const location = redirectTarget(base, path, search);
    if (location) return new Response(null, { status: 302, headers: { location } });
    const isStream = /\/v1\/jobs\/[^/]+\/events$/.test(route);
    searchParams.set("brief", "true");
    const target = path.replace(/(.)\/$/, "$1") + (isStream ? `?${searchParams}` : search);
    const token = buildHeaders(undefined, options.token);
    return forward(request, target, { ...token, "muster-user": encodeURIComponent(user) });
  }
  return { GET: handle, POST: handle, PUT: handle, DELETE: handle };
}
