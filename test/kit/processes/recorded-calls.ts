// Recorded HTTP requests and their responses.
import { sleep } from '../fixtures/waiting.ts';

export interface Call {
  /** Method and path: `GET health/service/web`. */
  readonly call: string;
  /** The request body. Strings are sent verbatim, other values as JSON. */
  readonly send?: unknown;
  /** Names the response, so that later calls can use `{web.0.ServiceID}`, or `{web.index}` for its index header. */
  readonly as?: string;
  /** A request to send while this blocking query waits. */
  readonly during?: Pick<Call, 'call' | 'send'>;
  /** The fields to compare in the body or in each list entry, such as `Service.ID`. Default: all. */
  readonly only?: readonly string[];
}

export interface RecordedResponse {
  readonly status: number;
  /** The value of `X-Consul-Index`. */
  readonly index?: number;
  /** Other headers that clients read. A JSON content type is omitted. */
  readonly headers?: Readonly<Record<string, string>>;
  /** Undefined: it is empty. */
  readonly body?: unknown;
}

export interface RecordedCall extends Call {
  readonly answer: RecordedResponse;
}

const shownHeaders = ['content-type', 'x-cache'];
const jsonType = 'application/json';
/** Time for a blocking query to reach the server. If it arrives late, it gets the same response at once. */
const duringMs = 150;

/** Makes the calls one after the other. */
export async function play(url: string, calls: readonly Call[]): Promise<readonly RecordedResponse[]> {
  const responses: RecordedResponse[] = [];
  const named = new Map<string, RecordedResponse>();
  for (const call of calls) {
    const waiting = send(url, call, named);
    if (call.during !== undefined) {
      await sleep(duringMs);
      await send(url, call.during, named);
    }
    const response = await waiting;
    if (call.as !== undefined) named.set(call.as, response);
    responses.push(response);
  }
  return responses;
}

async function send(url: string, call: Call, named: ReadonlyMap<string, RecordedResponse>): Promise<RecordedResponse> {
  const [method = '', path = ''] = filled(call.call, named).split(' ');
  const text = typeof call.send === 'string' ? call.send : JSON.stringify(call.send);
  const init = text === undefined ? { method } : { method, body: filled(text, named) };
  const response = await fetch(`${url}/v1/${path}`, init);
  const { status } = response;
  const body = picked(bodyOf(await response.text()), call.only);
  // Ignore the index of an error and the content type of an empty body, which only some servers send.
  const index = status < 400 || status === 404 ? response.headers.get('x-consul-index') : null;
  const headers = shownHeaders.flatMap((name) => {
    const value = response.headers.get(name);
    return value === null || body === undefined || value.startsWith(jsonType)
      ? []
      : [[name, value.replace(/;.*/, '')] as const];
  });
  return {
    status,
    ...(index === null ? {} : { index: Number(index) }),
    ...(headers.length === 0 ? {} : { headers: Object.fromEntries(headers) }),
    ...(body === undefined ? {} : { body }),
  };
}

function filled(text: string, named: ReadonlyMap<string, RecordedResponse>): string {
  return text.replaceAll(/\{(\w+)\.([\w.]+)\}/g, (_, name: string, path: string) => {
    const response = named.get(name);
    const value = path === 'index' ? response?.index : path.split('.').reduce(partOf, response?.body);
    if (typeof value === 'string' || typeof value === 'number') return `${value}`;
    throw new Error(`${text}: the answer ${name} has no ${path}`);
  });
}

function partOf(value: unknown, name: string): unknown {
  return typeof value === 'object' && value !== null ? Reflect.get(value, name) : undefined;
}

/** Keeps only the fields at `paths`. */
function picked(value: unknown, paths: readonly string[] | undefined): unknown {
  if (paths === undefined || typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map((each) => picked(each, paths));
  const names = new Set(paths.map((path) => path.replace(/\..*/, '')));
  const partsOf = (name: string): readonly string[] | undefined => {
    const below = paths.filter((path) => path.startsWith(`${name}.`)).map((path) => path.slice(name.length + 1));
    return below.length === 0 ? undefined : below;
  };
  return Object.fromEntries(Array.from(names, (name) => [name, picked(partOf(value, name), partsOf(name))]));
}

function bodyOf(text: string): unknown {
  if (text === '') return undefined;
  try {
    // Numbers of 64 bits lose their last digits otherwise.
    return JSON.parse(text.replaceAll(/(?<=[:[,]\s*)\d{16,}(?=\s*[,}\]])/g, '"$&"')) as unknown;
  } catch {
    return text;
  }
}
