import { resolve } from 'node:path';
import { domainToASCII } from 'node:url';
import type { Command } from 'commander';
import { InvalidArgumentError, Option } from 'commander';
import { SystemClock } from '../../base/system-clock.ts';
import { type AllowFlags, allowOption, grantHint, grantOwnRole } from '../access/own-role.ts';
import { addRevokeCommands } from '../access/revoke-command.ts';
import type { ClusterFolder, KnownCertificate } from './cluster-folder.ts';
import type { PlannedMember } from './member-template.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { quoteIfNeeded } from '../../format/shell-quote.ts';
import { parseServers } from '../values.ts';

const defaultDirectory = 'rollcall-cluster';
const defaultPort = 7_400;
/** Consecutive client, peer and HTTP ports. */
const portsEach = 3;
const portMax = 65_536 - portsEach;
const directoryFlag = ['--directory <path>', 'folder with the CAs and certificates', defaultDirectory] as const;

const initExamples = `
Examples:
  rollcall init --members a=10.0.0.1,b=10.0.0.2,c=10.0.0.3
  rollcall init --members a=127.0.0.1:7410,b=127.0.0.1:7420,c=127.0.0.1:7430`;

const examples = {
  list: 'rollcall certs list',
  client: "rollcall certs client web --allow register=web --allow 'read=*'",
  member: 'rollcall certs member d=10.0.0.4 --join 10.0.0.1:7400',
  renew: 'rollcall certs renew',
  rotate: 'rollcall certs rotate',
  issuers: 'rollcall certs issuers',
} as const;

const trustedFiles = 'members-ca.crt and clients-ca.crt to each member, and ca.crt to each client';
/** Instructions to follow after each step of a rotation. */
const rotationTexts = {
  begin: [
    'Created new CAs. The old ones still sign. Next:',
    `1. Copy these files over the old ones: ${trustedFiles}.`,
    '2. Restart the clients that read their files only when they start.',
    '3. When everybody has the new files: rollcall certs rotate --renew',
  ],
  renew: [
    'The new CAs sign from now on, and have renewed all certificates. Next:',
    '1. Copy these files over the old ones: member.crt and member.key to each member, and client.crt and client.key',
    '   to each client.',
    '2. Restart the clients that read their files only when they start.',
    '3. When everybody has the new files: rollcall certs rotate --finish',
  ],
  finish: [
    'The old CAs are gone. Next:',
    `1. Copy these files over the old ones: ${trustedFiles}.`,
    '2. Move the folder "authority" to a safe place.',
  ],
} as const;

const exampleText = (...lines: readonly string[]): string =>
  `\nExamples:\n${lines.map((line) => `  ${line}`).join('\n')}`;

interface Located {
  readonly directory: string;
}

interface InitFlags extends Located {
  readonly members: readonly PlannedMember[];
}

export function addInitCommand(program: Command, io: CliIo): void {
  program
    .command('init')
    .summary('prepare a cluster with TLS')
    .description(
      'Writes configurations, certificates and keys for the members of a new cluster, and a certificate for you. ' +
        'The members enforce permissions. Starts nothing. Certificates are valid for a year.',
    )
    .requiredOption(
      '--members <list>',
      'ID=HOST or ID=HOST:PORT of each member, separated by commas; the port is for clients, the next two for ' +
        `members and HTTP; without a port, it is ${defaultPort}`,
      parseMembers,
    )
    .addOption(new Option('--enforce').hideHelp())
    .option(...directoryFlag)
    .addHelpText('after', initExamples)
    .action(async (flags: InitFlags, command: Command) => {
      const context = contextOf(command, io);
      const { members } = flags;
      const folder = await folderOf(flags, context);
      if (folder.exists) {
        const hint = 'choose another --directory, or add to it with `rollcall certs`';
        throw new CliError(exitCodes.conflict, `${flags.directory} already exists`, hint);
      }
      await folder.addAuthorities();
      for (const member of members) await folder.addInitialMember(member, members);
      const client = await folder.addClient('operator', members.map(clientAddress));
      if (context.output.format === 'json') await show(context, folder.certificates());
      else {
        const names = members.map(({ id }) => id).join(', ');
        await context.output.lines([
          `Wrote ${flags.directory}. Next:`,
          `1. Copy the folder of each member (${names}) to its machine, and start it there:`,
          '   rollcall serve --config member.yaml',
          '2. Use the cluster with your own certificate:',
          `   set -a; . ${quoteIfNeeded(`${client}/client.env`)}; set +a; rollcall status`,
          '3. Give each client a certificate and its permissions:',
          `   ${examples.client}`,
          '4. Move the folder "authority" to a safe place. It signs further certificates; no member needs it.',
          '5. Keep each stateless service callable if its instances lose contact with the members:',
          '   rollcall fail-open SERVICE full',
        ]);
      }
    });
}

export function addCertsCommand(program: Command, io: CliIo): void {
  const certs = program
    .command('certs')
    .summary('issue, renew and revoke certificates')
    .description(
      'Issues and renews certificates in the folder of `rollcall init`. Only `client --allow`, `revoke` and `revoked` contact a member.',
    )
    .addHelpText('after', exampleText(...Object.values(examples)));
  certs
    .command('list')
    .summary('list the certificates and when they expire')
    .description('Lists the certificates in the folder of `rollcall init`, and when they expire.')
    .option(...directoryFlag)
    .addHelpText('after', exampleText(examples.list))
    .action(async (flags: Located, command: Command) => {
      const context = contextOf(command, io);
      await show(context, (await folderOf(flags, context)).certificates());
    });
  certs
    .command('renew')
    .summary('renew all certificates, or that of one client')
    .description(
      'Issues new certificates and keys with the same names, also issuer.pem. Copy them over the old ones; no restart is needed, but an agent needs SIGHUP.',
    )
    .argument('[client]', 'renew only the certificate of this client')
    .option(...directoryFlag)
    .addHelpText('after', exampleText(examples.renew, `${examples.renew} web`))
    .action(async (client: string | undefined, flags: Located, command: Command) => {
      const context = contextOf(command, io);
      const folder = await folderOf(flags, context);
      await show(context, await folder.renew(client));
      if (client === undefined) warnOfAbsent(context, folder);
    });
  addRevokeCommands(certs, io);
  addRotateCommand(certs, io);
  addMakingCommands(certs, io);
  addIssuersCommand(certs, io);
}

function addIssuersCommand(certs: Command, io: CliIo): void {
  certs
    .command('issuers')
    .summary('let the members issue certificates for services')
    .description(
      'Creates a root for the certificates of services, unless there is one, and a new issuer.pem for each voter. ' +
        'The key of the root stays in the folder "authority".',
    )
    .option('--new-root', 'also create a further root, to replace the present one')
    .option(...directoryFlag)
    .addHelpText('after', exampleText(examples.issuers, `${examples.issuers} --new-root`))
    .action(async (flags: Located & { readonly newRoot?: true }, command: Command) => {
      const context = contextOf(command, io);
      const { files, roots } = await (await folderOf(flags, context)).addIssuers(flags.newRoot === true);
      if (context.output.format === 'json') return context.output.json('rollcall.issuers.v1', { roots, files });
      const { file = '', id = '' } = roots.at(-1) ?? {};
      await context.output.lines([
        ...files.map((each) => `Wrote ${each}`),
        'Next:',
        "1. Copy each file to its member's machine, beside member.crt. No restart is needed.",
        `2. Unless \`rollcall roots\` lists ${id}: rollcall roots add ${quoteIfNeeded(file)}`,
        ...(roots.length > 1 ? [`3. To sign with it: rollcall roots use ${id} --wait 1m`] : []),
      ]);
    });
}

function addRotateCommand(certs: Command, io: CliIo): void {
  certs
    .command('rotate')
    .summary('rotate the certificate authorities')
    .description(
      'Rotates the certificate authorities (CAs) in three steps. Without an option, creates and trusts new CAs. ' +
        'After each step, copy the files that the command names.',
    )
    .addOption(new Option('--renew', 'second step: renew all certificates with the new CAs').conflicts('finish'))
    .option('--finish', 'third step: stop trusting the old CAs')
    .option(...directoryFlag)
    .addHelpText('after', exampleText(examples.rotate, `${examples.rotate} --renew`, `${examples.rotate} --finish`))
    .action(async (flags: Located & { readonly renew?: true; readonly finish?: true }, command: Command) => {
      const context = contextOf(command, io);
      const folder = await folderOf(flags, context);
      const step = flags.renew ? 'renew' : flags.finish ? 'finish' : 'begin';
      if (step === 'begin') await folder.addNewAuthorities();
      else if (step === 'renew') await folder.renewByNewAuthorities();
      else folder.removeOldAuthorities();
      if (context.output.format === 'json') await show(context, folder.certificates());
      else await context.output.lines(rotationTexts[step]);
      warnOfAbsent(context, folder);
    });
}

/** Adds the commands that issue certificates for new clients and members. */
function addMakingCommands(certs: Command, io: CliIo): void {
  certs
    .command('client')
    .summary('issue a certificate for a client')
    .description(
      'Issues a certificate and its key for a client. Its folder also has a client.env, with the variables that ' +
        'the command line and the client libraries read. It names the members in the folder, or those of --server ' +
        "or ROLLCALL_SERVER. With --allow, the cluster must run; if you name no credential, the operator's is used.",
    )
    .argument('<name>', 'the name that members see: letters, digits, ".", "_", "@" and "-"', parseName)
    .addOption(allowOption())
    .option(...directoryFlag)
    .addHelpText('after', exampleText(examples.client))
    .action(async (name: string, flags: Located & AllowFlags, command: Command) => {
      const context = contextOf(command, io);
      const folder = await folderOf(flags, context);
      // A stored login may be for another cluster.
      const isGiven = command.getOptionValueSourceWithGlobals('server') !== 'default';
      const [identity, rules] = [`cert:${name}`, flags.allow];
      await folder.addClient(name, isGiven ? context.servers : undefined, async () => {
        if (rules === undefined) return;
        const granting = asOperator(context, command, folder);
        await withRetryNotices(granting, (client) => grantOwnRole(client, context, { name, rules, identity }));
      });
      if (rules === undefined && context.output.format !== 'json') context.output.message(grantHint(name, identity));
      await show(
        context,
        folder.certificates().filter((each) => each.kind === 'client' && each.name === name),
      );
    });
  certs
    .command('member')
    .summary('create the configuration and certificate of a new member')
    .description(
      'Creates the folder of a new member, with the shared keys of the members in the folder, such as auth and ' +
        'audit. Copy it to its machine, and start it there: the member joins.',
    )
    .argument('<member>', 'ID=HOST or ID=HOST:PORT', parseMembers)
    .option(...directoryFlag)
    .requiredOption(
      '--join <addresses>',
      'client addresses of the running cluster: host:port, separated by commas',
      parseServers,
    )
    .addHelpText('after', exampleText(examples.member))
    .action(
      async (
        members: readonly PlannedMember[],
        flags: Located & { readonly join: readonly string[] },
        command: Command,
      ) => {
        const context = contextOf(command, io);
        const folder = await folderOf(flags, context);
        const [member] = members;
        if (member === undefined || members.length > 1)
          throw new CliError(exitCodes.usage, 'name one member', 'ID=HOST');
        for (const note of await folder.addJoiningMember(member, flags.join)) context.output.message(note);
        await show(
          context,
          folder.certificates().filter((each) => each.kind === 'member' && each.name === member.id),
        );
      },
    );
}

/** Unless the user chooses otherwise, the role goes to the cluster of the folder, with the operator's certificate. */
function asOperator(context: CliContext, command: Command, folder: ClusterFolder): CliContext {
  const isGiven = (option: string): boolean =>
    ['cli', 'env'].includes(command.getOptionValueSourceWithGlobals(option) ?? '');
  const hasCredential =
    ['context', 'certificate', 'tokenFile'].some(isGiven) || context.io.environment['ROLLCALL_TOKEN'];
  const operator = hasCredential ? undefined : folder.operator();
  if (operator === undefined) return context;
  const servers = isGiven('server') ? context.servers : operator.servers;
  return { ...context, servers, tls: operator.tls, tokenFile: undefined, login: undefined, checkCluster: () => {} };
}

function warnOfAbsent({ output }: CliContext, folder: ClusterFolder): void {
  const warning = folder.absenceWarning();
  if (warning !== undefined) output.message(warning);
}

async function show(context: CliContext, certificates: readonly KnownCertificate[]): Promise<void> {
  if (context.output.format === 'json') {
    await context.output.json('rollcall.certificates.v1', { certificates: certificates.map(shown) });
    return;
  }
  const isRotating = certificates.some(({ authority }) => authority !== undefined);
  const rows = certificates.map((each) => {
    const authority = isRotating ? [each.authority ?? ''] : [];
    return [each.name, each.kind, shown(each).expires.slice(0, 10), ...authority, each.folder];
  });
  await context.output.table(['NAME', 'KIND', 'EXPIRES', ...(isRotating ? ['AUTHORITY'] : []), 'FOLDER'], rows);
}

async function folderOf({ directory }: Located, { io }: CliContext) {
  // Loaded lazily: the X.509 library is large.
  const loaded = await import('./cluster-folder.ts');
  return new loaded.ClusterFolder(resolve(io.workingDirectory, directory), new SystemClock().wallMs());
}

function shown({ expiresMs, ...certificate }: KnownCertificate) {
  return { ...certificate, expires: new Date(expiresMs).toISOString() };
}

function clientAddress({ host, port }: PlannedMember): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Certificates have names in ASCII, and without a dot at the end. */
function nameInCertificate(host: string): string {
  return (/^[!-~]*$/.test(host) ? host : domainToASCII(host)).replace(/\.$/, '');
}

function parseMembers(text: string): readonly PlannedMember[] {
  const members = text.split(',').map((part) => {
    const [, id = '', bracketed, plain, port] =
      /^([a-z0-9](?:[a-z0-9-]{0,62}[a-z0-9])?)=(?:\[([^\]]+)\]|([^:\s]+))(?::(\d{1,5}))?$/.exec(part.trim()) ?? [];
    const host = nameInCertificate(bracketed ?? plain ?? '');
    if (id === '' || host === '') throw new InvalidArgumentError(`"${part}" is not ID=HOST; write a=10.0.0.1`);
    return { id, host, port: port === undefined ? defaultPort : Number(port) };
  });
  const ids = members.map(({ id }) => id);
  const twice = ids.find((id, i) => ids.indexOf(id) !== i);
  if (twice !== undefined) throw new InvalidArgumentError(`member ${twice} is named twice`);
  for (const [i, { id, host, port }] of members.entries()) {
    if (port < 1 || port > portMax) throw new InvalidArgumentError(`the port of ${id} must be 1 to ${portMax}`);
    const other = members.slice(0, i).find((each) => each.host === host && Math.abs(each.port - port) < portsEach);
    if (other === undefined) continue;
    throw new InvalidArgumentError(
      `${other.id} and ${id} need ports that are ${portsEach} apart, such as 7410 and 7420`,
    );
  }
  return members;
}

function parseName(text: string): string {
  if (/^[a-zA-Z0-9][a-zA-Z0-9._@-]{0,63}$/.test(text)) return text;
  throw new InvalidArgumentError('write 1 to 64 letters, digits, ".", "_", "@" or "-"');
}
