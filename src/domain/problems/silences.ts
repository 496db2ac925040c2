// A silence is an ordinary setting: its key says what it covers, and its value is its end. The web UI imports this.
import { symptomKinds } from './symptom-kinds.ts';

export const silenceNamespace = 'rollcall-silences';

export const silenceSubjects = ['service', 'zone', 'host', 'member'] as const;

export interface SilenceScope {
  /** `all`: whatever has `kind`. */
  readonly subject: (typeof silenceSubjects)[number] | 'all';
  /** Of a service: `namespace/service`. */
  readonly name: string;
  /** '': every kind of problem. */
  readonly kind: string;
}

/** Such as `service/shop/web`, `zone/eu-1b/instances-down` or `all/backup-overdue`. */
export function silenceKeyOf({ kind, name, subject }: SilenceScope): string {
  // A name must not look like a name and a kind.
  const escaped = subject === 'service' ? name : name.replaceAll('%', '%25').replaceAll('/', '%2F');
  return [subject, escaped, kind].filter(Boolean).join('/');
}

export function silenceValueOf(untilMs: number): string {
  return new Date(untilMs).toISOString();
}

/** Unix ms; 0: it is no time. A time without a zone is none, since members might read it differently. */
export function silenceEndOf(value: string): number {
  return (/^\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d)\s*$/.test(value) && Date.parse(value.trim())) || 0;
}

/** The scopes that cover a problem, or one service's part of it, the narrowest first. */
export function scopesOf(
  kind: string,
  names: Readonly<Record<(typeof silenceSubjects)[number], string>>,
): SilenceScope[] {
  const own = silenceSubjects.filter((subject) => names[subject] !== '');
  // An instance that explains a service's symptom gives the problem another kind.
  const kinds = [kind, ...Object.values(symptomKinds).flatMap((each) => (each.instance === kind ? each.service : []))];
  return [
    ...own.flatMap((subject) => [...kinds, ''].map((each) => ({ subject, name: names[subject], kind: each }))),
    ...kinds.map((each) => ({ subject: 'all' as const, name: '', kind: each })),
  ];
}
