// Node's parsed headers lose repeated fields, and its writers change some values. So the gateway works with raw fields.

/** By lower-case names. A value has one character for each byte, and a repeated field is an array. */
export type Headers = Record<string, string | string[] | undefined>;

/** Names and values in turn, as they were received. */
export type RawHeaders = readonly string[];

/** Fields that a message may have only once. Node cannot send a second one over HTTP/2. */
const singletons: ReadonlySet<string> = new Set(
  `access-control-allow-credentials access-control-max-age access-control-request-method age authorization
  content-length content-location content-md5 content-range content-type date dnt etag expires from host
  if-modified-since if-range if-unmodified-since last-modified location max-forwards proxy-authorization range referer
  retry-after tk upgrade-insecure-requests user-agent x-content-type-options`.split(/\s+/),
);
/** Lists that Node sends over HTTP/2 only as one field. */
const unsplitLists: ReadonlySet<string> = new Set([
  'content-encoding',
  'content-language',
  'if-match',
  'if-none-match',
]);

export function headersOf(raw: RawHeaders): Headers {
  // `__proto__` and `constructor` are legal names.
  const headers = Object.create(null) as Headers;
  for (let i = 0; i < raw.length; i += 2) {
    const [name, value] = [(raw[i] ?? '').toLowerCase(), trimmed(raw[i + 1] ?? '')];
    const before = headers[name];
    if (before === undefined) headers[name] = value;
    else if (typeof before === 'string') headers[name] = [before, value];
    else before.push(value);
  }
  return headers;
}

/** Undici keeps trailing spaces, which HTTP/2 forbids. `trimEnd` would also remove the byte 0xA0. */
function trimmed(value: string): string {
  let end = value.length;
  while (value[end - 1] === ' ' || value[end - 1] === '\t') end -= 1;
  return value.slice(0, end);
}

/** Keeps the first value of each field that must not be repeated, as Node's servers do. Changes `headers`. */
export function withSingletons(headers: Headers): Headers {
  for (const [name, value] of Object.entries(headers)) {
    if (Array.isArray(value) && singletons.has(name)) headers[name] = value[0];
  }
  return headers;
}

/** Changes `headers` into an equivalent form that Node can send over HTTP/2. */
export function forHttp2(headers: Headers): Headers {
  for (const name of unsplitLists) {
    const value = headers[name];
    if (Array.isArray(value)) headers[name] = value.join(', ');
  }
  delete headers['http2-settings'];
  return withSingletons(headers);
}

/** Spells the names as in `raw`. Content-Length comes last: Node decodes a Content-Disposition that follows it. */
export function forHttp1(headers: Headers, raw: RawHeaders): Record<string, string | string[]> {
  const spellings = new Map<string, string>();
  for (let i = raw.length - 2; i >= 0; i -= 2) spellings.set((raw[i] ?? '').toLowerCase(), raw[i] ?? '');
  const spelled = Object.create(null) as Record<string, string | string[]>;
  const add = (name: string): void => {
    const value = headers[name];
    if (value !== undefined) spelled[spellings.get(name) ?? name] = value;
  };
  for (const name of Object.keys(headers)) if (name !== 'content-length') add(name);
  add('content-length');
  return spelled;
}

/** The header or trailer lines of HTTP/1.1, with the empty line that ends them. Write them as `latin1`. */
export function fieldLines(headers: Headers, raw: RawHeaders): string {
  const lines = Object.entries(forHttp1(headers, raw)).flatMap(([name, value]) =>
    [value].flat().map((each) => `${name}: ${each}\r\n`),
  );
  return `${lines.join('')}\r\n`;
}
