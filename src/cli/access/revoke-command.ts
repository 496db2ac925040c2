import { X509Certificate } from 'node:crypto';
import { type Command, InvalidArgumentError, Option } from 'commander';
import type { Revocation } from '../../client/admin/credential-orders.ts';
import { issuedMsOf, normalSerial } from '../../domain/security/certificate-serial.ts';
import { clientIn } from '../../domain/security/certificate-names.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { bytesOf } from '../input-file.ts';
import { single } from '../values.ts';
import { formatDateTime } from './credential-text.ts';

interface Flags {
  readonly file?: string;
  readonly serial?: string;
  readonly except?: string;
  readonly undo?: true;
  readonly force?: true;
}

const certificateBytesMax = 1024 * 1024;

const examples = `
Examples:
  rollcall certs revoke web
  rollcall certs revoke web --except rollcall-cluster/clients/web/client.crt
  rollcall certs revoke --file leaked.crt
  rollcall certs revoke web --serial 3a:f1:07 --undo`;

export function addRevokeCommands(certs: Command, io: CliIo): void {
  certs
    .command('revoke')
    .summary('revoke client certificates in the running cluster')
    .description(
      'Makes the members reject all certificates of a client that have been issued so far, or one certificate, and ' +
        'ends their streams. Certificates that are issued later work. Needs the admin permission.',
    )
    .argument('[name]', 'the client, as in cert:NAME; not needed with --file')
    .addOption(
      new Option('--file <file>', 'revoke only this certificate').argParser(single).conflicts(['serial', 'except']),
    )
    .addOption(
      new Option('--serial <hex>', 'revoke only the certificate with this serial number')
        .argParser(single)
        .conflicts('except'),
    )
    .addOption(new Option('--except <file>', 'keep this certificate valid').argParser(onlyException).conflicts('undo'))
    .option('--undo', 'remove the revocation of this certificate, or of the whole name')
    .option('--force', 'with --undo: make every certificate of the name valid again')
    .addHelpText('after', examples)
    .action((name: string | undefined, flags: Flags, command: Command) => revoke(contextOf(command, io), name, flags));
  certs
    .command('revoked')
    .summary('list the revocations of the running cluster')
    .description('Lists the revoked client certificates. Needs the admin permission.')
    .addHelpText('after', '\nExamples:\n  rollcall certs revoked')
    .action((_flags: object, command: Command) => list(contextOf(command, io)));
}

function onlyException(file: string, before: string | undefined): string {
  if (before === undefined || before === file) return file;
  throw new InvalidArgumentError('only one can be kept; revoke each leaked certificate with --file instead.');
}

async function revoke(context: CliContext, given: string | undefined, flags: Flags): Promise<void> {
  const { except, file = except, undo = false } = flags;
  const named = given?.replace(/^cert:/, '');
  const certificate = file === undefined ? undefined : await certificateIn(file, named, context.io);
  const name = except === undefined ? (certificate?.name ?? named) : named;
  if (name === undefined)
    throw new CliError(exitCodes.usage, 'no client is named', 'write `rollcall certs revoke NAME`');
  if (flags.serial === '') {
    throw new CliError(exitCodes.usage, '--serial is empty', 'leave it out to revoke all', { field: 'serial' });
  }
  const serial = except === undefined ? (certificate?.serial ?? flags.serial ?? '') : '';
  const exceptSerial = except === undefined ? '' : (certificate?.serial ?? '');
  checkForce(flags, name, serial);
  const issuer = certificate?.issuer ?? '';
  const { changed, isEnforced, isMember, isNamed, others } = await withRetryNotices(
    context,
    async ({ access, cluster }) => {
      const known = exceptSerial === '' && !undo ? [] : await access.credentials.revocations();
      if (exceptSerial !== '' && known.some((each) => each.name === name && each.serial === exceptSerial)) {
        const hint = `name a new certificate, or first run \`rollcall certs revoke ${name} --serial ${exceptSerial} --undo\``;
        throw new CliError(exitCodes.conflict, `${except} is revoked by its serial number`, hint, { field: 'except' });
      }
      const { enforcement, roles } = await access.roles();
      return {
        others: known.filter((each) => each.name === name && each.serial !== serial),
        isMember: (await cluster.members()).members.some(({ memberId }) => memberId === name),
        isEnforced: enforcement === 'on',
        isNamed: roles.some(({ identities }) => identities.includes(`cert:${name}`)),
        changed: await access.credentials.revokeCertificate({ name, serial, exceptSerial, undo, issuer }),
      };
    },
  );
  const what = serial === '' ? `the certificates of ${name}` : `the certificate ${serial} of ${name}`;
  if (undo && !changed) {
    throw new CliError(exitCodes.notFound, `there is no revocation of ${what}`, 'see `rollcall certs revoked`');
  }
  const kept = except === undefined ? '' : `, except ${except}`;
  context.output.message(undo ? `removed the revocation of ${what}` : `revoked ${what}${kept}`);
  if (undo) {
    checkValidAgain(others, { serial, issuedMs: certificate?.issuedMs ?? 0 });
    if (others.length > 0)
      context.output.message(`note: other revocations of ${name} still apply; see \`rollcall certs revoked\``);
    return;
  }
  // The cluster does not know which certificates exist, so a wrong name would go unnoticed.
  const isKnownClient = isNamed || file !== undefined;
  if (isMember) {
    const [message, hint] = [`this does not affect the member ${name}`, 'for its key, see docs/operating/tls.md'];
    if (!isKnownClient) throw new CliError(exitCodes.conflict, message, hint);
    context.output.message(`note: ${message}; ${hint}`);
  }
  if (isEnforced && !isKnownClient) context.output.message(`note: no role names cert:${name}; check the name`);
}

/** @param issuedMs 0: unknown. @throws CliError 6 if the revocation of the whole name covers the certificate. */
function checkValidAgain(
  others: readonly Revocation[],
  { issuedMs, serial }: { readonly serial: string; readonly issuedMs: number },
): void {
  const whole = others.find((each) => each.serial === '');
  if (whole === undefined || whole.exceptSerial === normalSerial(serial) || issuedMs > whole.revokedMs) return;
  const { name, revokedMs } = whole;
  const message = `all certificates of ${name} that were issued until ${formatDateTime(revokedMs)} are still revoked`;
  const hint = `issue a new one, or allow this one alone with \`rollcall certs revoke ${name} --except FILE\``;
  throw new CliError(exitCodes.conflict, message, hint);
}

function checkForce({ force, undo }: Flags, name: string, serial: string): void {
  const allowsAll = undo === true && serial === '';
  if (allowsAll === (force === true)) return;
  if (force) throw new CliError(exitCodes.usage, '--force is only for --undo of a whole name', 'leave it out');
  const message = `this would make every certificate of ${name} valid again, also those of earlier revocations`;
  const hint = `allow one with \`rollcall certs revoke ${name} --except FILE\`, or all with --force`;
  throw new CliError(exitCodes.conflict, message, hint);
}

/** @param name The client that it must name, if any. */
async function certificateIn(
  file: string,
  name: string | undefined,
  io: CliIo,
): Promise<{ readonly name: string; readonly serial: string; readonly issuer: string; readonly issuedMs: number }> {
  const wrong = (problem: string): CliError =>
    new CliError(exitCodes.usage, `${file} ${problem}`, "name the client's client.crt");
  const bytes = await bytesOf(file, io, certificateBytesMax, () => wrong('holds no certificate'));
  let certificate: X509Certificate;
  try {
    certificate = new X509Certificate(bytes);
  } catch {
    throw wrong('holds no certificate');
  }
  const own = clientIn(certificate.subjectAltName);
  if (own === undefined) throw wrong('is not the certificate of a client: it has no URI rollcall://client/NAME');
  if (name !== undefined && own !== name) throw wrong(`is a certificate of ${own}, not of ${name}`);
  return {
    name: own,
    issuedMs: issuedMsOf(certificate.serialNumber, Date.parse(certificate.validFrom)),
    serial: normalSerial(certificate.serialNumber) ?? certificate.serialNumber,
    issuer: certificate.issuer,
  };
}

async function list(context: CliContext): Promise<void> {
  const { output } = context;
  const revocations = await withRetryNotices(context, ({ access }) => access.credentials.revocations());
  if (output.format === 'json') return output.json('rollcall.revocations.v1', { revocations: [...revocations] });
  const rows = revocations.map(({ exceptSerial, name, revokedBy, revokedMs, serial }) => [
    name,
    serial || `all until then${exceptSerial === '' ? '' : `, except ${exceptSerial}`}`,
    formatDateTime(revokedMs),
    revokedBy,
  ]);
  await output.table(['NAME', 'SERIAL', 'REVOKED', 'BY'], rows);
}
