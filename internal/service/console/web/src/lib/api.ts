import { QueryClient, keepPreviousData, useQuery, type UseQueryResult } from '@tanstack/react-query';
import { base } from './base';

/** A 64-bit integer. The server sends it as a string if it has more than 15 digits. */
export type Int64 = number | string;

/** A page of a list. */
export interface List<T> {
  items: T[];
  total: number;
  /** What the list may lack during an outage. */
  notes?: string[];
}

/** A failure as the server describes it. docs/reference/errors.md has the codes. */
export interface Problem {
  code: string;
  what: string;
  why: string;
  try: string;
}

/** The parameters of a query. Empty ones are left out. */
export type Params = Record<string, string | number | boolean | undefined>;

/** A failed request. Its status is 0 if the console's server did not answer. */
export class ApiError extends Error {
  readonly status: number;
  readonly problem: Problem;

  constructor(status: number, problem: Problem) {
    super(problem.what);
    this.status = status;
    this.problem = problem;
  }

  /** Whether the server or the cluster is out of reach, so that the same request may succeed later. */
  get outage(): boolean {
    return this.status === 0 || ['K1002', 'K1005'].includes(this.problem.code);
  }
}

/** Reports whether an error is an outage. */
export function isOutage(error: unknown): boolean {
  return error instanceof ApiError && error.outage;
}

/** Reports whether a request may have had its effect although it has failed. */
export function isUncertain(error: unknown): boolean {
  return error instanceof ApiError && (error.status === 0 || error.problem.code === 'K1005');
}

/** Returns the error for a server that does not answer. */
export function lostConnection(): ApiError {
  return new ApiError(0, { code: 'K1002', what: "the console's server does not answer", why: '', try: '' });
}

/** Returns any error as a problem. */
export function problemOf(error: unknown): Problem {
  return error instanceof ApiError ? error.problem : { code: '', what: error instanceof Error ? error.message : String(error), why: '', try: '' };
}

/** Returns parameters as the query of a URL, with its question mark. */
export function queryString(params: Params = {}): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    if (value !== undefined && value !== '' && value !== false) query.set(name, String(value));
  }
  return query.size > 0 ? `?${query}` : '';
}

/** Returns the URL of a route. */
export function apiURL(path: string, params?: Params): string {
  return `${base}/api/v1${path}${queryString(params)}`;
}

/** The answers of all GET requests. */
export const queries = new QueryClient({
  // The browser may think that it is offline while the console runs on this machine.
  defaultOptions: { queries: { retry: false, networkMode: 'always', gcTime: 60_000 }, mutations: { networkMode: 'always' } },
});

/** Sends a GET, or a POST if there is a body. It throws an ApiError unless the answer is a success. */
export async function send(url: string, body: unknown, signal?: AbortSignal): Promise<Response> {
  const init: RequestInit = body === undefined ? {} : { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) };
  let response: Response;
  try {
    response = await fetch(url, { ...init, signal });
  } catch (error) {
    throw signal?.aborted ? error : lostConnection();
  }
  if (response.ok) return response;
  if (response.status === 401) void queries.invalidateQueries({ queryKey: ['/session'] });
  if (response.headers.get('Content-Type') === 'application/json') throw new ApiError(response.status, (await response.json()) as Problem);
  if (response.status >= 502) throw lostConnection(); // a proxy has answered
  throw new ApiError(response.status, { code: '', what: (await response.text()).slice(0, 500), why: '', try: '' });
}

/** Returns the answer to a GET. */
export async function get<T>(path: string, params?: Params, signal?: AbortSignal): Promise<T> {
  return (await (await send(apiURL(path, params), undefined, signal)).json()) as T;
}

/** Returns the answer to a POST. */
export async function post<T = unknown>(path: string, body: unknown, signal?: AbortSignal): Promise<T> {
  return (await (await send(apiURL(path), body, signal)).json()) as T;
}

/** The state of a GET. */
export type Query<T> = UseQueryResult<T, Error>;

/** The options of useGet. */
export interface GetOptions {
  /** Asks again after so many milliseconds. */
  every?: number;
  /** False sends nothing yet. */
  enabled?: boolean;
  /** Keeps the last answer while other parameters load, as a filtered list should. */
  keep?: boolean;
}

const outageRetryMs = 2000;

/**
 * Keeps the answer to a GET current. During an outage, the last answer stays, and it asks until it gets a new one. Any other
 * failure drops the last answer, which would describe something that is gone or forbidden.
 */
export function useGet<T>(path: string, params?: Params, options: GetOptions = {}): Query<T> {
  const query = useQuery({
    queryKey: [path, queryString(params)],
    queryFn: ({ signal }) => get<T>(path, params, signal),
    enabled: options.enabled ?? true,
    placeholderData: options.keep ? keepPreviousData : undefined,
    refetchInterval: ({ state }) => (isOutage(state.error) ? outageRetryMs : (options.every ?? false)),
  });
  return query.error && !isOutage(query.error) ? ({ ...query, data: undefined } as Query<T>) : query;
}

/** Loads everything on the screen again. */
export function refresh(): void {
  void queries.invalidateQueries();
}
