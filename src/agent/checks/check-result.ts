import { nodeLimits } from '../../frontends/consul/agent-protocol.ts';
import type { Status } from '../../frontends/consul/registrations/consul-fields.ts';
import { BadRequest } from '../../frontends/consul/parameters.ts';

export interface CheckResult {
  readonly status: Status;
  readonly output: string;
}

/** Runs a check once. A rejection means critical. The signal is aborted after every run, and frees its resources. */
export type Probe = (signal: AbortSignal) => Promise<CheckResult>;

/** The target in a check's definition cannot be probed. */
export class InvalidTarget extends BadRequest {}

export function statusOf(text: string): Status {
  if (text === 'passing' || text === 'warning' || text === 'critical') return text;
  throw new BadRequest(`Invalid check status: '${text}'. Status for checks must be 'passing', 'warning' or 'critical'`);
}

/** Also replaces control characters, which take six bytes each in JSON. */
export function truncated({ output, status }: CheckResult): CheckResult {
  const start = Buffer.from(output).toString('utf8', 0, nodeLimits.outputBytesMax);
  return { status, output: start.replace(/[^\P{Cc}\t\r\n]/gu, ' ') };
}
