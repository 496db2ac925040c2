import type { Fields } from '../body.ts';
import { BadRequest } from '../parameters.ts';
import type { StoredCheck } from './consul-fields.ts';

const texts = ['HTTP', 'Method', 'Body', 'TLSServerName', 'TCP', 'UDP', 'GRPC', 'H2PING', 'OSService'];
const flags = ['TLSSkipVerify', 'DisableRedirects', 'TCPUseTLS', 'GRPCUseTLS', 'H2PingUseTLS'];
const durations = ['Interval', 'Timeout', 'DeregisterCriticalServiceAfter'];
const credentials = /(?<=^\w+:\/\/)[^/?#]*@/;

/** Reads the `Definition` of a catalog check, which an external monitor such as consul-esm runs. */
export function monitorDefinition(check: Fields): Pick<StoredCheck, 'definition' | 'limitation'> {
  const fields = check.part('Definition');
  if (fields === undefined) return {};
  const entries = [
    ...texts.map(
      (name) => [name, name === 'HTTP' ? fields.text(name).replace(credentials, '') : fields.text(name)] as const,
    ),
    ...flags.map((name) => [name, fields.flag(name) || ''] as const),
    ...durations.map((name) => [name, fields.durationMs(name) ? durationText(fields, name) : ''] as const),
  ].filter(([, value]) => value !== '');
  const hasSecrets = fields.entries('Header').length > 0 || credentials.test(fields.text('HTTP'));
  return {
    ...(entries.length > 0 && { definition: Object.fromEntries<string | true>(entries) }),
    ...(hasSecrets && {
      limitation: 'Headers and credentials in Definition are dropped, since every reader would see them',
    }),
  };
}

/** A duration as the client wrote it. Go's clients may send nanoseconds instead. */
export function durationText(fields: Fields, name: string): string {
  try {
    return fields.text(name);
  } catch (error) {
    if (!(error instanceof BadRequest)) throw error;
    return `${(fields.durationMs(name) ?? 0) / 1_000}s`;
  }
}
