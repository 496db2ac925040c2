/** The kinds of each symptom of calls. */
export const symptomKinds = {
  failed: { service: 'calls-fail', instance: 'instances-fail-calls' },
  rejected: { service: 'calls-rejected', instance: 'instances-reject-calls' },
  slow: { service: 'calls-slow', instance: 'instances-slow' },
} as const;

/** The symptom that a kind shows or explains. */
export const symptomsByKind: ReadonlyMap<string, string> = new Map([
  ...Object.entries(symptomKinds).flatMap(([symptom, kinds]) =>
    Object.values(kinds).map((kind) => [kind, symptom] as const),
  ),
  ['service-down', 'failed'],
  ['mass-expiry', 'failed'],
]);

/** Equal for the kinds that take each other's place while a service has one trouble. */
export function topicOf(kind: string): string {
  return kind === 'instances-down' || kind === 'instances-flap' ? 'failed' : (symptomsByKind.get(kind) ?? kind);
}
