import { rollcall } from '../../gen/rollcall.js';
import { checkArguments } from '../arguments.ts';
import { fieldsOf, type SendOrder } from '../calls/answers.ts';
import { fromHeader } from '../convert.ts';
import type { CallOptions } from '../types.ts';
import type { PolicySet } from './policy-types.ts';
import type * as types from './remote-types.ts';

// The calls of rollcall.v1.Traffic about other clusters.

const v1 = rollcall.v1;

export async function setRemote(
  send: SendOrder,
  name: string,
  remote: types.Remote | null,
  options: types.SetRemoteOptions,
): Promise<PolicySet> {
  checkArguments.name('name', name);
  if (remote !== null) checkArguments.remote('remote', remote);
  checkArguments.setRemote('', options);
  const { ca = '', gateway = '', servers = [] } = remote ?? {};
  const { reason = '', signal } = options;
  const { existed, header } = await send(
    'setRemote',
    { name, servers: [...servers], ca, gateway, reason },
    { write: true, signal },
  );
  return { header: fromHeader(header), existed };
}

export async function listRemotes(send: SendOrder, options: CallOptions): Promise<types.RemotesListed> {
  checkArguments.callOptions('', options);
  const { active, clusterName, header, remotes } = await send(
    'listRemotes',
    {},
    { write: false, signal: options.signal },
  );
  const reports = remotes.map((each) => fieldsOf(v1.RemoteReport, each));
  return { header: fromHeader(header), clusterName, remotes: reports, active: active.map(fromFallbackReport) };
}

export function fromFallbackReport(message: rollcall.v1.FallbackReport.$Properties): types.FallbackReport {
  const { places, ...report } = fieldsOf(v1.FallbackReport, message);
  return { ...report, places: places.map((place) => fieldsOf(v1.FallbackPlace, place)) };
}
