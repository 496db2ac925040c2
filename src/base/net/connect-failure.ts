/**
 * Why no connection came about, out of what grpc-js wraps around it: `connect ECONNREFUSED 127.0.0.1:7400`. Any other
 * text stays as it is, but for the time of day, and for the thread and source line of OpenSSL: the same failure has the
 * same text.
 */
export function connectFailure(message: string): string {
  const timeless = message.replace(/ \(\d{4}-\d\d-\d\dT[\d:.]+Z\)/g, '');
  const [, cause = timeless] = /Last error: (?:Error: )?(.*?)\.?(?: Resolution note:.*)?$/s.exec(timeless) ?? [];
  const [, problem] = /^[0-9A-F]+:error:[0-9A-F]+:[^:]*:[^:]*:([^:]+):/.exec(cause) ?? [];
  return problem === undefined ? cause : `TLS: ${problem}`;
}
