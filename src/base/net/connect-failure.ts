/**
 * Extracts the cause from a grpc-js connection error: `connect ECONNREFUSED 127.0.0.1:7400`. Other messages only lose
 * their timestamp and OpenSSL's thread and source line, so that the same failure always has the same text.
 */
export function connectFailure(message: string): string {
  const timeless = message.replace(/ \(\d{4}-\d\d-\d\dT[\d:.]+Z\)/g, '');
  const [, cause = timeless] = /Last error: (?:Error: )?(.*?)\.?(?: Resolution note:.*)?$/s.exec(timeless) ?? [];
  const [, problem] = /^[0-9A-F]+:error:[0-9A-F]+:[^:]*:[^:]*:([^:]+):/.exec(cause) ?? [];
  return problem === undefined ? cause : `TLS: ${problem}`;
}
