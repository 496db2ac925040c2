// A silence is a setting, which the members apply to their list of problems.
import { featureLevels } from '../../domain/feature-levels.ts';
import { silenceKeyOf, silenceNamespace, type SilenceScope, silenceValueOf } from '../../domain/problems/silences.ts';
import { namesOf } from '../../domain/service-target.ts';
import { call, isDenied } from './api.ts';
import { base64Of, nameOf } from './model.ts';
import type { Problem } from './problems.ts';

/** The subjects whose silence covers the whole problem, the narrowest first. */
export function silenceScopesOf({ affected, kind, subject: { host, member, zone } }: Problem): SilenceScope[] {
  const service = affected.length === 1 ? (affected[0]?.service ?? '') : '';
  const own: SilenceScope[] = [
    { subject: 'service', name: service, kind },
    { subject: 'host', name: host, kind },
    { subject: 'zone', name: zone, kind },
    { subject: 'member', name: member, kind },
  ];
  return [...own.filter(({ name }) => name !== ''), { subject: 'all', name: '', kind }];
}

/** Such as `of service web` or `everywhere`. */
export function whereText({ name, subject }: SilenceScope): string {
  return subject === 'all' ? 'everywhere' : `of ${subject} ${subject === 'service' ? nameOf(namesOf(name)) : name}`;
}

export async function putSilence(scope: SilenceScope, durationMs: number, reason: string): Promise<void> {
  if (reason.trim() === '') throw new Error('A silence needs a reason.');
  const { featureLevel = '0' } = await call<{ readonly featureLevel?: string }>('cluster/status');
  if (Number(featureLevel) < featureLevels.silences)
    throw new Error('Nothing was silenced: members before version 0.3.0 would ignore it. Upgrade all members.');
  await write('config/put', scope, { value: base64Of(silenceValueOf(Date.now() + durationMs)), reason });
}

export function deleteSilence(scope: SilenceScope, reason: string): Promise<void> {
  return write('config/delete', scope, { reason });
}

async function write(method: string, scope: SilenceScope, request: object): Promise<void> {
  const key = silenceKeyOf(scope);
  try {
    await call(method, { namespace: silenceNamespace, key, ...request });
  } catch (error) {
    if (!isDenied(error)) throw error;
    // The member's message names only a key.
    const advice = `A silence is a setting, so you need "configure" for the key ${silenceNamespace}/${key}`;
    throw new Error(`${advice}. Ask an administrator. (${error.message})`, { cause: error });
  }
}
