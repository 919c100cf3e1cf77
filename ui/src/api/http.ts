// Requests to the registry that serves this page.
import { storedText } from '../lib/storage';
import { createStore } from '../lib/store';
import { asList, asObject, asText } from '../lib/untrusted';
import { prefix } from '../settings';

const defaultTimeoutMs = 30_000;

export class ApiError extends Error {
  /**
   * `status` is 0 if there was no response. `code` is that of a registry or GraphQL error, if any.
   * `refusedBy` tells errors with the same code apart (docs/reference/api.md). Never decide by `message`.
   * `field` is the path of the refused value in the request, such as "rules[0].immutableTags".
   */
  constructor(
    message: string,
    readonly status: number,
    readonly code = '',
    readonly refusedBy = '',
    readonly field = '',
  ) {
    super(message);
  }
}

export const hasStatus = (error: unknown, ...statuses: number[]) =>
  error instanceof ApiError && statuses.includes(error.status);

export const refusedField = (error: unknown) => (error instanceof ApiError ? error.field : '');

/** Returns the message of an error without the name of its field, for a place that shows which field is meant. */
export const problemOf = (error: Error) =>
  refusedField(error) ? error.message.replace(`${refusedField(error)}: `, '') : error.message;

/** A bearer token that the user has entered. It lasts as long as the browser tab. */
export const accessToken = storedText('sessionStorage', 'token');

/** Counts the unexpected responses with status 401. */
export const refusals = createStore(0);

interface Options {
  method?: string;
  /** A Blob is sent as it is, and anything else as JSON. */
  body?: unknown;
  authorization?: string;
  signal?: AbortSignal;
  timeoutMs?: number;
  /** Whether the caller handles status 401 itself. */
  expectsRefusal?: boolean;
}

/** Returns the first error of a response body in the format of the distribution specification or of GraphQL. */
export function errorIn(body: unknown, status: number): ApiError {
  const error = asObject(asList(asObject(body).errors)[0]);
  const detail = asObject(error.detail);
  const message = asText(detail.description) || asText(error.message);
  const code = asText(error.code) || asText(asObject(error.extensions).code);
  return new ApiError(
    message || `the registry responded with status ${status}`,
    status,
    code,
    asText(detail.refusedBy),
    asText(detail.field),
  );
}

/** Sends a request and returns its successful response. Fails with an ApiError. */
export async function request(path: string, options: Options = {}): Promise<Response> {
  // This header makes the session cookie count, and keeps the browser from opening its own password dialog.
  const headers = new Headers({ 'X-ZOT-API-CLIENT': 'zot-ui' });
  const authorization = options.authorization ?? (accessToken.get() && `Bearer ${accessToken.get()}`);
  if (authorization) headers.set('Authorization', authorization);
  const file = options.body instanceof Blob ? options.body : undefined;
  if (options.body !== undefined) headers.set('Content-Type', file ? 'application/octet-stream' : 'application/json');
  const timeout = AbortSignal.timeout(options.timeoutMs ?? defaultTimeoutMs);
  let response: Response;
  try {
    // A relative URL would inherit a user name from the address of the page, which fetch() rejects.
    response = await fetch(location.origin + prefix + path, {
      method: options.method,
      headers,
      body: file ?? JSON.stringify(options.body),
      cache: 'no-store',
      signal: options.signal ? AbortSignal.any([options.signal, timeout]) : timeout,
    });
  } catch {
    throw new ApiError('the registry does not answer', 0);
  }
  if (response.ok) return response;
  if (response.status === 401 && !options.expectsRefusal) refusals.set(refusals.get() + 1);
  throw errorIn(await response.json().catch(() => null), response.status);
}

export async function requestJson<T>(path: string, options?: Options): Promise<T> {
  return (await request(path, options)).json();
}

const longOperationTimeoutMs = 24 * 3_600_000;
const maxKeptItems = 200;

/** Runs a long operation (docs/reference/api.md). Returns its result, its first items and the number of the others. */
export async function runLongOperation<Result, Item>(path: string, body: object, signal: AbortSignal) {
  const response = await request(path, { method: 'POST', body, signal, timeoutMs: longOperationTimeoutMs });
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  const items: Item[] = [];
  let omitted = 0;
  let rest = '';
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split('\n');
    rest = lines.pop()!;
    for (const line of lines.map((text) => JSON.parse(text))) {
      if (line.error) throw errorIn({ errors: [line.error] }, line.error.status);
      if (line.result) return { result: line.result as Result, items, omitted };
      if (line.item && items.length < maxKeptItems) items.push(line.item);
      else omitted += line.item ? 1 : (line.omitted ?? 0);
    }
  }
  throw new ApiError('the operation was interrupted', 0);
}
