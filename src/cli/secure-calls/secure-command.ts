import { type Command, Option } from 'commander';
import { listText } from '../../base/text/quantities.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { ServiceTls } from '../../client/types.ts';
import type { NamedService } from '../../domain/security/spiffe-id.ts';
import { type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { unlessRejected } from '../unless-rejected.ts';
import { collecting, single } from '../values.ts';
import { type PolicyKind, showPolicies, showPolicySet } from '../policies/policy-list.ts';

const examples = `
Examples:
  rollcall secure web --trust services-ca --name web.example.com
  rollcall secure web --trust ca --client-certificate own --name spiffe://a/web
  rollcall secure web --remove
  rollcall secure`;

interface SecureFlags {
  readonly trust?: string;
  readonly clientCertificate?: string;
  readonly name?: readonly string[];
  readonly reason?: string;
  readonly remove?: true;
  readonly history?: true;
}

export const secrets: PolicyKind = { noun: 'TLS policy', textOf: ({ tls }) => tls && tlsText(tls) };

export function addSecureCommand(program: Command, io: CliIo): void {
  const secure = program
    .command('secure [service]')
    .summary('make Envoy and xDS clients call with TLS')
    .description(
      'Names the secrets with which Envoy and proxyless gRPC clients call a service. The bootstrap of each caller ' +
        'defines them: Rollcall holds no key of a service. Without options, shows the current policy.',
    )
    .option('--trust <secret>', 'the CA that signed the certificates of the instances', single)
    .option('--client-certificate <secret>', 'the certificate that callers present; default: none', single)
    .option(
      '--name <name>',
      "DNS name or URI that an instance must have; repeat it for several; default: the identity in the service's rule",
      collecting(String),
    )
    .option('--reason <text>', 'reason for the change, visible to all readers')
    .addOption(new Option('--remove', 'call without TLS again').conflicts(['trust', 'clientCertificate', 'name']))
    .addOption(new Option('--history', 'show the earlier policies').conflicts(['trust', 'remove']))
    .addHelpText('after', examples)
    .action(async (service: string | undefined, flags: SecureFlags) => {
      const context = contextOf(secure, io);
      const { clientCertificate: certificate, history, name: names, reason, remove, trust } = flags;
      const isChange = [certificate, names, reason, remove, trust].some((given) => given !== undefined);
      const missing =
        service === undefined ? (isChange || history) && 'the service' : isChange && !remove && !trust && '--trust';
      if (missing)
        throw new CliError(exitCodes.usage, `${missing} is missing`, 'write e.g. `rollcall secure web --trust ca`');
      await withRetryNotices(context, async (client) => {
        if (service === undefined || !isChange) return showPolicies(client, context, secrets, { service, history });
        const tls = trust === undefined ? null : { trust, certificate, names };
        const name = { namespace: context.namespace, service };
        const isUnnamed = tls !== null && names === undefined;
        const read = isUnnamed ? await unlessRejected(client.access.identities.callers(name)) : undefined;
        const hasRule = read !== undefined && read.rules.length > 0;
        if (hasRule) await checkRelays(client, name, read.withoutRelay);
        const set = await client.setPolicy(service, { namespace: context.namespace, tls, reason });
        await showPolicySet(context, secrets, { service, what: tls === null ? '' : tlsText(tls) }, set);
        if (isUnnamed && !hasRule)
          context.output.message(`without --name, every certificate signed by ${trust} is accepted for ${service}`);
      });
    });
}

/** A policy that already exists may change, since its calls to these instances fail anyway. */
async function checkRelays(client: RollcallClient, name: NamedService, withoutRelay: readonly string[]): Promise<void> {
  if (withoutRelay.length === 0 || (await client.listPolicies(name)).policies.some(({ tls }) => tls)) return;
  throw new CliError(
    exitCodes.conflict,
    `calls with TLS would fail at these instances, which have no relay: ${listText(withoutRelay, 5)}`,
    'start them with `rollcall run --relay`; if they end TLS themselves, name their certificate with --name',
    { reason: 'CALLS_AT_RISK', code: 'FAILED_PRECONDITION' },
  );
}

function tlsText({ certificate = '', names = [], trust }: ServiceTls): string {
  const parts = { trust, certificate, name: names.join(' or ') };
  return Object.entries(parts)
    .flatMap(([what, value]) => (value === '' ? [] : [`${what} ${value}`]))
    .join(', ');
}
