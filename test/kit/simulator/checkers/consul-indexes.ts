import { contentText } from '../consul/folder-model.ts';
import { callText } from '../consul/history.ts';
import type { ConsulCall, KeyVersion } from '../consul/types.ts';
import type { Observer, RunView, SimEvent } from '../types.ts';
import type { Pauses } from './lease-time.ts';

/** The default `LockDelay`: a holder must learn within this time that it may have lost its lock. */
const noticeMsMax = 15_000;

interface SeenVersion extends KeyVersion {
  readonly seenMs: number;
}

/**
 * Indexes and blocking queries of Consul's API. Each version of a key has one index, in stale reads too. Unless it is
 * `?stale`, a blocking query never returns a lower index than it was given, and it responds or fails soon after a
 * change of its keys, even at a member that is cut off.
 */
export class ConsulIndexes implements Observer {
  readonly name = 'consul-indexes';
  readonly #view: RunView;
  readonly #pauses: Pauses;
  /** By folder and key, in the order in which clients first saw them. */
  readonly #versions = new Map<string, SeenVersion[]>();

  constructor(view: RunView, pauses: Pauses) {
    this.#view = view;
    this.#pauses = pauses;
  }

  see(event: SimEvent): void {
    if (event.kind !== 'consul-call') return;
    const { call } = event;
    const { request, response, target } = call;
    for (const [key, version] of Object.entries(response?.keys ?? {})) this.#add(call, `${target}/${key}`, version);
    if (!('mode' in request) || request.blocking === undefined || request.mode === 'stale') return;
    const { index } = request.blocking;
    if ((response?.index ?? index) < index) this.#violation(call, 'the index went backwards');
    const prefix = `${target}/${request.kind === 'get' ? request.key : ''}`;
    for (const [path, versions] of this.#versions) {
      const newer = path.startsWith(prefix) ? versions.find((version) => version.index > index) : undefined;
      if (newer !== undefined) this.#checkNotice(call, path, newer);
    }
  }

  #add(call: ConsulCall, path: string, version: KeyVersion): void {
    const versions = this.#versions.get(path) ?? [];
    this.#versions.set(path, versions);
    const content = contentText(version);
    const known = versions.find((each) => each.index === version.index || contentText(each) === content);
    if (known === undefined) versions.push({ seenMs: call.endMs, ...version });
    else if (known.index !== version.index) {
      this.#violation(
        call,
        `${path} = ${content} was written twice, at the indexes ${known.index} and ${version.index}`,
      );
    } else if (contentText(known) !== content) {
      this.#violation(call, `${path} is both ${contentText(known)} and ${content} at index ${known.index}`);
    }
  }

  #checkNotice(call: ConsulCall, path: string, newer: SeenVersion): void {
    const { member, served } = call;
    if (served === undefined) return;
    const fromMs = Math.max(served.startMs, newer.seenMs);
    const lateMs = served.endMs - fromMs - this.#pauses.of(member, fromMs, served.endMs).ms;
    if (lateMs * this.#view.clockRateMin <= noticeMsMax) return;
    this.#violation(
      call,
      `a query still waited ${Math.round(lateMs)} ms after ${path} had reached index ${newer.index}`,
    );
  }

  #violation(call: ConsulCall, text: string): void {
    this.#view.breach(this.name, `${text}: ${callText(call)}`);
  }
}
