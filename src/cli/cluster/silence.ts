// `rollcall problems --silence`, `--unsilence` and `--silences`.
import { formatAge } from '../../base/text/duration.ts';
import { printable } from '../../base/text/printable.ts';
import { counted } from '../../base/text/quantities.ts';
import type { RollcallClient } from '../../client/client.ts';
import { featureLevels } from '../../domain/feature-levels.ts';
import { problemKinds } from '../../domain/problems/kinds.ts';
import {
  silenceEndOf,
  silenceKeyOf,
  silenceNamespace,
  type SilenceScope,
  silenceValueOf,
} from '../../domain/problems/silences.ts';
import { type CliContext, clockOf } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { timeText } from '../instances/recent-changes.ts';
import { openProblems } from './problem-list.ts';

export interface SilenceFlags {
  readonly silence?: number;
  readonly unsilence?: true;
  readonly silences?: true;
  readonly reason?: string;
  readonly kind?: string;
  readonly zone?: string;
  readonly host?: string;
  readonly member?: string;
}

const namespace = silenceNamespace;
const silenceMsMax = 366 * 86_400_000;

/** Undefined: the flags change no silence. @throws CliError */
export function scopeIn(flags: SilenceFlags, target: string | undefined): SilenceScope | undefined {
  const { host, kind = '', member, reason, silence, unsilence, zone } = flags;
  const reject = (field: string, message: string, next: string): never => {
    throw new CliError(exitCodes.usage, message, next, { field });
  };
  const given = (['reason', 'kind', 'zone', 'host', 'member'] as const).filter((name) => flags[name] !== undefined);
  if (silence === undefined && unsilence === undefined)
    return given[0] && reject(given[0], `--${given[0]} describes a silence`, 'add --silence 2h, or leave it out');
  for (const name of given) if (flags[name]?.trim() === '') reject(name, `--${name} is empty`, 'give it a value');
  if (silence !== undefined && reason === undefined) reject('reason', 'a silence needs a reason', 'add --reason TEXT');
  if (silence === 0 || (silence ?? 0) > silenceMsMax)
    reject('silence', 'a silence lasts longer than 0s, and at most a year', 'give a duration such as 2h');
  if (kind !== '' && !Object.hasOwn(problemKinds, kind))
    reject('kind', `there is no kind of problem "${kind}"`, '`rollcall problems` shows the kinds in parentheses');
  const [first, second] = (
    [
      ['service', target],
      ['zone', zone],
      ['host', host],
      ['member', member],
    ] as const
  ).flatMap(([subject, name]) => (name === undefined ? [] : { subject, name, kind }));
  const next = 'name one service, --zone, --host or --member, or only a --kind';
  if (second !== undefined) reject(second.subject, 'a silence has only one subject', next);
  return (
    first ??
    (kind === ''
      ? reject('service', 'the subject of the silence is missing', next)
      : { subject: 'all', name: '', kind })
  );
}

export async function changeSilence(
  client: RollcallClient,
  context: CliContext,
  scope: SilenceScope,
  { reason, silence }: SilenceFlags,
): Promise<void> {
  const key = silenceKeyOf(scope);
  if (silence === undefined) {
    const { existed } = await client.config.delete(key, { namespace, reason });
    const next = '`rollcall problems --silences` lists them';
    if (!existed) throw new CliError(exitCodes.notFound, `there is no silence ${key}`, next, { reason: 'UNKNOWN_KEY' });
  } else {
    if ((await client.status()).featureLevel < featureLevels.silences)
      throw new CliError(exitCodes.other, 'members before version 0.3.0 would ignore a silence', 'upgrade all members');
    const value = silenceValueOf(clockOf(context).wallMs() + silence);
    const { header } = await client.config.put(key, value, { namespace, reason, checkSchema: false });
    // The member of the next request then has the silence.
    await client.config.get(key, { namespace, minRevision: header.revision }).catch(() => undefined);
  }
  const all = await client.problems().then(openProblems, () => []);
  const covered = all.filter((each) => each.silence?.key === key).length;
  if (context.output.format === 'json') return listSilences(client, context, key);
  if (silence === undefined) return context.output.lines([printable(`removed the silence ${key}`)]);
  const effect = `it now covers ${counted(covered, 'whole problem')}`;
  return context.output.lines([
    printable(
      `silenced ${key}${scope.subject === 'service' ? '' : ' in all namespaces'} for ${formatAge(silence)}; ${effect}`,
    ),
  ]);
}

/** Those that have not ended. @param only A key: only that silence, and those of its kinds. */
export async function listSilences(client: RollcallClient, context: CliContext, only?: string): Promise<void> {
  const { output } = context;
  const { entries } = await client.config.list({ namespace, prefix: only });
  const silences = entries
    .map(({ identity, key, reason, text }) => ({ key, untilMs: silenceEndOf(text), reason, identity }))
    .filter(({ key, untilMs }) => untilMs > clockOf(context).wallMs() && `${key}/`.startsWith(`${only ?? key}/`));
  if (output.format === 'json') return output.json('rollcall.silences.v1', { silences });
  type Row = (typeof silences)[number];
  const columns = [
    { title: 'SILENCE', cell: ({ key }: Row) => key },
    { title: 'UNTIL', cell: ({ untilMs }: Row) => timeText(untilMs) },
    { title: 'WHO', cell: ({ identity }: Row) => identity },
    { title: 'WHY', cell: ({ reason }: Row) => reason },
  ];
  if (silences.length > 0) await output.columns(columns, silences, false);
  output.message(counted(silences.length, 'silence'));
}
