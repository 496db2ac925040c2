import type { X509Certificate } from 'node:crypto';
import type { Command } from 'commander';
import { counted } from '../../base/text/quantities.ts';
import type { IdentityOrders, Trust, TrustRead } from '../../client/admin/identity-orders.ts';
import { identityLimits } from '../../domain/limits/identity-limits.ts';
import { hasSigned } from '../../domain/security/chains.ts';
import { certificatesIn } from '../../identity-keeper/own-certificate.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { bytesOf } from '../input-file.ts';
import { formatDuration, parseLongDuration } from '../values.ts';
import {
  type ChangeFlags,
  changeOf,
  untilConfirmed,
  untilSafe,
  warnOfOlderMembers,
  withChangeOptions,
} from './guarded-change.ts';

type Edited = Omit<Trust, 'clusterId'>;

interface AddFlags extends ChangeFlags {
  readonly domain?: string;
  readonly replace?: true;
}

const examples = {
  list: 'rollcall roots list',
  add: 'rollcall roots add rollcall-cluster/authority/services/5d0c2f1e9a7b3c44.crt',
  use: 'rollcall roots use 5d0c2f1e9a7b3c44',
  remove: 'rollcall roots remove 91be44d07c3a5f20 --wait 1h',
  lifetime: 'rollcall roots lifetime 24h',
} as const;
const exampleText = (...lines: readonly string[]): string =>
  `\nExamples:\n${lines.map((line) => `  ${line}`).join('\n')}`;
const fileBytesMax = 64 * 1024;

export function addRootsCommand(program: Command, io: CliIo): void {
  const roots = program
    .command('roots')
    .summary("manage the roots of services' certificates")
    .description(
      'Manages the certificate authorities that services trust. Changes need the permission admin for everything.',
    )
    .addHelpText('after', exampleText(...Object.values(examples)));
  roots
    .command('list', { isDefault: true })
    .summary('list the roots, and who uses them')
    .description('Lists the roots, the members that issue certificates of each, and the programs that depend on it.')
    .addHelpText('after', exampleText(examples.list))
    .action(async (_flags: object, command: Command) => {
      const context = contextOf(command, io);
      await show(context, await withRetryNotices(context, (client) => client.access.identities.trust()));
    });
  addChanges(roots, io);
}

function addChanges(roots: Command, io: CliIo): void {
  const subcommand = (usage: keyof typeof examples, argument: string, summary: string, description: string): Command =>
    withChangeOptions(roots.command(`${usage} <${argument}>`).summary(summary).description(description)).addHelpText(
      'after',
      exampleText(examples[usage]),
    );
  subcommand(
    'add',
    'file',
    'trust a further root',
    'Makes services trust a root. The first one also signs; for a further one, continue with `rollcall roots use`.',
  )
    .option('--domain <name>', 'with the first root: the trust domain in all identities; default: rollcall')
    .option('--replace', 'trust only this root, as after restoring a backup from before a change of root')
    .action(async (file: string, flags: AddFlags, command: Command) => {
      const context = contextOf(command, io);
      const root = rootIn(file, Buffer.from(await bytesOf(file, io, fileBytesMax, () => notRoot(file))).toString());
      await change(context, flags, ({ trust }) => ({
        lifetimeMs: trust?.lifetimeMs ?? 0,
        domain: flags.domain ?? trust?.domain ?? '',
        roots: [...new Set([...(flags.replace ? [] : (trust?.roots ?? [])), root])],
      }));
    });
  subcommand(
    'use',
    'root',
    'sign with this root',
    'Makes the members sign with a root that all programs trust. The programs then renew their certificates at once.',
  ).action((id: string, flags: ChangeFlags, command: Command) =>
    change(contextOf(command, io), flags, (read) => {
      const { others, root, trust } = split(read, id);
      return { ...trust, roots: [root, ...others] };
    }),
  );
  subcommand(
    'remove',
    'root',
    'stop trusting a root',
    'Withdraws a root that no program depends on. With --force, relays close the connections of its certificates.',
  ).action((id: string, flags: ChangeFlags, command: Command) =>
    change(contextOf(command, io), flags, (read) => {
      const { others, trust } = split(read, id);
      if (others.length > 0) return { ...trust, roots: others };
      throw new CliError(exitCodes.conflict, `${id} is the only root`, 'add and use another one first', {
        field: 'root',
      });
    }),
  );
  subcommand(
    'lifetime',
    'duration',
    'set how long certificates last',
    'Sets the lifetime of new certificates; default: 72h. Programs renew after a third, so calls survive an outage of the members for two thirds.',
  ).action((text: string, flags: ChangeFlags, command: Command) =>
    change(contextOf(command, io), flags, (read) => ({ ...trustIn(read), lifetimeMs: lifetimeOf(text) })),
  );
}

function lifetimeOf(text: string): number {
  const { lifetimeMsMax: max, lifetimeMsMin: min } = identityLimits;
  const ms = parseLongDuration(text);
  if (ms >= min && ms <= max) return ms;
  throw new CliError(
    exitCodes.usage,
    `the lifetime ${text} is out of range`,
    `choose ${formatDuration(min)} to ${formatDuration(max)}`,
    { field: 'duration' },
  );
}

/** Only the certificate leaves this machine, even if the file also has a key. */
function rootIn(file: string, text: string): string {
  let certificates: X509Certificate[] = [];
  try {
    certificates = certificatesIn(text);
  } catch {
    // Fall through to the error below.
  }
  const [root, ...further] = certificates;
  if (root !== undefined && further.length === 0 && hasSigned(root, root)) return root.toString();
  throw notRoot(file);
}

function notRoot(file: string): CliError {
  const hint = 'name a .crt file of authority/services, which `rollcall certs issuers` creates';
  return new CliError(exitCodes.usage, `${file} must hold one self-signed CA certificate as PEM`, hint, {
    field: 'file',
  });
}

function trustIn({ trust }: TrustRead): Trust {
  if (trust !== undefined) return trust;
  throw new CliError(exitCodes.notFound, 'the cluster has no root', 'add one with `rollcall roots add`');
}

function split(read: TrustRead, id: string): { trust: Trust; root: string; others: string[] } {
  const trust = trustIn(read);
  const root = trust.roots[read.uses.findIndex((use) => use.id === id)];
  if (root !== undefined) return { trust, root, others: trust.roots.filter((each) => each !== root) };
  throw new CliError(exitCodes.notFound, `the cluster has no root ${id}`, 'see their ids: `rollcall roots`', {
    field: 'root',
  });
}

async function change(context: CliContext, flags: AddFlags, edit: (read: TrustRead) => Edited): Promise<void> {
  const { error, read } = await withRetryNotices(context, async (client) => {
    const orders: IdentityOrders = client.access.identities;
    // The run that has stored the replacement may have ended without confirmation.
    let isWithdrawal = flags.replace === true;
    await untilSafe(context, flags, async () => {
      const present = await orders.trust();
      const { domain, lifetimeMs, roots } = edit(present);
      isWithdrawal ||= present.trust?.roots.some((root) => !roots.includes(root)) === true;
      await orders.setTrust({ roots, domain, lifetimeMs }, changeOf(flags, present.revision));
    });
    // The guards of the next step wait for the other changes.
    if (!isWithdrawal) return { read: await orders.trust(), error: undefined };
    await warnOfOlderMembers(client, context);
    return untilConfirmed(context, flags, true, async () => {
      const trust = await orders.trust();
      // A silent member stands for its programs.
      return { ...trust, behind: trust.behind + trust.silentMembers.length };
    });
  });
  await show(context, read);
  if (error !== undefined) throw error;
}

async function show({ output }: CliContext, read: TrustRead): Promise<void> {
  const { stalePrograms, programs, silentMembers, trust, uses } = read;
  const { domain = '', lifetimeMs = 0 } = trust ?? {};
  if (output.format === 'json') {
    const roots = uses.map((use, i) => ({ ...use, signs: i === 0, certificate: trust?.roots[i] ?? '' }));
    return output.json('rollcall.roots.v1', { domain, lifetimeMs, roots, programs, silentMembers, stalePrograms });
  }
  if (trust === undefined)
    return output.message('the cluster has no root for services; create one with `rollcall certs issuers`');
  const rows = uses.map(({ dependent, expiryTimeMs, id, issuers, lacking }, i) => [
    id,
    i === 0 ? 'signs' : 'trusted',
    new Date(expiryTimeMs).toISOString().slice(0, 10),
    issuers.join(',') || 'none',
    `${programs - lacking}/${programs}`,
    `${dependent}`,
  ]);
  await output.table(['ROOT', 'STATE', 'EXPIRES', 'ISSUERS', 'TRUSTED BY', 'USED BY'], rows);
  output.message(
    `certificates of spiffe://${domain} last ${formatDuration(lifetimeMs)}; ${counted(programs, 'program')} with an identity`,
  );
  if (uses[0]?.issuers.length === 0)
    output.message('no member can issue certificates: copy issuer.pem beside the certificate of each voter');
  if (stalePrograms.length > 0)
    output.message(`programs that have not confirmed the roots: ${stalePrograms.join('; ')}`);
  for (const member of silentMembers) output.message(`member ${member} does not respond: its programs are missing`);
}
