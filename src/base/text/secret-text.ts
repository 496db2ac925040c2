// Keeps secrets out of messages. The text that a parser rejects may be a password, and its error often quotes it.

const quoteIt = 'put the value in quotes';
/** The first match counts. */
const syntaxCauses: readonly (readonly [message: RegExp, cause: string])[] = [
  [/^Tabs? /, 'a tab indents this line; use spaces'],
  [/^Block scalar header/, `a value begins with | or >; ${quoteIt}`],
  [/^Plain value cannot start|\btag\b|^(?:Alias|Anchor)/, `a value begins with a special character; ${quoteIt}`],
  [/\bescape/i, 'a backslash begins no valid escape; write it twice'],
  [/control character/, 'a text has a line break or another control character; write it as an escape, such as \\n'],
  [/terminated|closing|end with a|Unexpected end|EOF/, 'a quote, bracket or block is not closed'],
  [/indent|same column/, 'the indentation is wrong'],
  [/^Nested mappings|^Implicit|^Block collections/, `a colon is missing, or a value has ": "; if so, ${quoteIt}`],
  [/^Missing [,s]|^Expected '|comma/, 'a comma or colon is missing, or a quote is out of place'],
];

/** Why a parser of YAML, JSON or HCL has failed, in words that are all our own. */
export function syntaxCause(message: string): string {
  const [, cause] = syntaxCauses.find(([pattern]) => pattern.test(message)) ?? [];
  return cause ?? 'it has unexpected text; check its quotes, commas and brackets';
}

/** Credentials that show by their form. The first group stays. */
const credentials: readonly RegExp[] = [
  /((?:^|[\s"',=])[\w.-]{1,64}:)(?!\/\/)[^\s"]{1,256}(?=@[\w.-]+:\d)/g,
  /([?&][\w-]{0,32}(?:token|password|secret|key)=)[^\s"'&]+/gi,
  /\b(rc[tl]_)[\w.-]{20,}/g,
  /\b(eyJ)[\w-]{8,}\.[\w.-]+/g,
  /\b(Authorization: *\w+ )[^\s"']+/gi,
  /(PRIVATE KEY-----)[^"']+/g,
];

// The issuer in an identity is no URL of its own: jwt:https://issuer:alice@example.com.
const afterScheme = /(?<=:\/\/)(?<!jwt:https?:\/\/)[^\s"]+?(?=:\/\/|[\s"]|$)/g;
const query = /\?[\w.-]{1,64}=/;

/** Whether the text before an @ is a host with a path or a query. A rejected password may have an unescaped slash. */
function isAddress(text: string): boolean {
  const [, host, port, next] = /^(\[[^\]]*\]|[^:/?#]*)(:\d{1,5})?([/?#])/.exec(text) ?? [];
  if (host === undefined) return false;
  return query.test(text) || /[.[]|^localhost$/.test(host) || (port === undefined && next === '/');
}

/** @param url Without its scheme. */
function withoutUser(url: string): string {
  const at = url.indexOf('@');
  if (at < 0 || isAddress(url.slice(0, at))) return url;
  const [beforeQuery = ''] = url.slice(at).split(query, 1);
  return `***${url.slice(at + beforeQuery.lastIndexOf('@'))}`;
}

/** Hides the users and passwords of URLs, tokens and private keys. Call it before the text is shortened. */
export function withoutCredentials(text: string): string {
  return credentials.reduce((rest, pattern) => rest.replace(pattern, '$1***'), text.replace(afterScheme, withoutUser));
}
