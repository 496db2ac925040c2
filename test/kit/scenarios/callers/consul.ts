import { must } from '../../../../src/base/assert.ts';
import { sleep } from '../../fixtures/waiting.ts';
import { local } from '../rig/members.ts';
import { type CallerContext, type CallerKind, callerOf } from './caller.ts';
import { httpCall } from './http-call.ts';

interface Entry {
  readonly Service: { readonly Address: string; readonly Port: number };
}

/** Follows the service by blocking queries, and moves to the next member after an error. */
async function follow(
  { members, target, workspace }: CallerContext,
  onEntries: (entries: Entry[]) => void,
): Promise<void> {
  const closed = new AbortController();
  workspace.onClose(() => closed.abort());
  const path = `/v1/health/service/${target.service}?passing&ns=${target.namespace}${target.tag ? `&tag=${target.tag}` : ''}`;
  let index = 0;
  let failures = 0;
  while (!closed.signal.aborted) {
    const { port } = must(members.all[failures % members.all.length], 'a member').relays.callers.web;
    try {
      const response = await fetch(`http://${local(port)}${path}&index=${index}`, { signal: closed.signal });
      if (!response.ok) throw new Error(await response.text());
      onEntries((await response.json()) as Entry[]);
      const next = Number(response.headers.get('x-consul-index'));
      index = next < index ? 0 : next;
    } catch {
      failures++;
      index = 0;
      await sleep(500);
    }
  }
}

/** A typical client of Consul: it keeps its last list, calls the entries in turn, and does not retry. */
export const consul: CallerKind = {
  name: 'consul',
  groups: ['node-only'],
  async start(context) {
    let entries: readonly Entry[] = [];
    let turn = 0;
    void follow(context, (latest) => (entries = latest));
    return callerOf(context, async (request) => {
      const entry = entries[turn++ % entries.length];
      if (entry === undefined) throw new Error('no instance');
      await httpCall({ host: entry.Service.Address, port: entry.Service.Port }, request);
    });
  },
};
