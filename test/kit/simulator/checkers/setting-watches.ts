import { type StateMachineLimits, stateMachineLimits } from '../../../../src/core/state-machine/types.ts';
import type { Observer, Operation, RunView, SettingsStep, SimEvent } from '../types.ts';
import { forgetsSettings } from './setting-versions.ts';

/** The members' final version of each key. Clients may never have seen a deletion. */
export type VersionsAtEnd = () => ReadonlyMap<string, number>;

/** The latest state that one watch has received. */
interface Watched {
  readonly client: string;
  /** By key. */
  readonly versions: Map<string, number>;
  /** By key: the revision at which its version was received. */
  readonly toldAt: Map<string, number>;
  /** Keys that were missing in a reset, which does not give the version of a deletion. */
  readonly gone: Set<string>;
  revision: number;
}

/**
 * Watches of settings. All watches show the same value for a version. Each watch gets every version once, in order, and
 * ends with the last version of every setting. A member resets a watch only if the member has taken its state from
 * another one, or if members remember few changes.
 */
export class SettingWatches implements Observer {
  readonly name = 'settings';
  readonly #view: RunView;
  readonly #versionsAtEnd: VersionsAtEnd;
  /** A setting that was deleted may come back with any later version. */
  readonly #forgetsSettings: boolean;
  readonly #forgetsChanges: boolean;
  readonly #watches = new Map<number, Watched>();
  /** By key: the value of each version that anybody was shown; 0 for a deletion. */
  readonly #values = new Map<string, Map<number, number>>();
  /** By member: the revision of the last snapshot that it installed. */
  readonly #replaced = new Map<string, number>();

  constructor(view: RunView, versionsAtEnd: VersionsAtEnd, limits: StateMachineLimits) {
    this.#view = view;
    this.#forgetsSettings = forgetsSettings(limits);
    this.#forgetsChanges = limits.tableChangesMax < stateMachineLimits.tableChangesMax;
    this.#versionsAtEnd = versionsAtEnd;
  }

  see(event: SimEvent): void {
    if (event.kind === 'returned') {
      this.#returned(event.operation);
    } else if (event.kind === 'settings-watched') this.#watched(event.step);
    else if (event.kind === 'watch-ended') this.#watches.delete(event.watch);
    else if (event.kind === 'client-gone') {
      for (const [watch, { client }] of this.#watches) if (client === event.client) this.#watches.delete(watch);
    } else if (event.kind === 'replica' && event.event.kind === 'snapshot-installed') {
      this.#replaced.set(event.member, event.event.revision);
    }
  }

  atEnd(): void {
    const present = this.#versionsAtEnd();
    for (const [watch, { client, gone, versions }] of this.#watches) {
      for (const name of new Set([...present.keys(), ...versions.keys()])) {
        const told = versions.get(name) ?? 0;
        const isThere = told > 0 && !gone.has(name) && this.#values.get(name)?.get(told) !== 0;
        const [has, last] = [isThere ? told : 0, present.get(name) ?? 0];
        if (has === last) continue;
        this.#view.breach(this.name, `watch ${watch} of ${client} ends with version ${has} of ${name}, not ${last}`);
      }
    }
  }

  #returned({ action, client, outcome }: Operation): void {
    if (outcome?.kind !== 'ok') return;
    if (action.kind === 'get-setting') this.#show(action.name, outcome.version ?? 0, outcome.value ?? 0, client);
    if (action.kind !== 'change-settings') return;
    const made = outcome.succeeded === false ? action.otherwise : action.then;
    for (const [i, { kind, name, value }] of made.entries()) {
      if (kind === 'put') this.#show(name, outcome.versions?.[i] ?? 0, value, client);
    }
  }

  #watched({ changed, client, isReset, member, revision, watch }: SettingsStep): void {
    const who = `watch ${watch} of ${client} at revision ${revision}`;
    const known = this.#watches.get(watch);
    const { gone, toldAt, versions } = known ?? {
      gone: new Set<string>(),
      toldAt: new Map<string, number>(),
      versions: new Map<string, number>(),
    };
    if (known !== undefined && revision <= known.revision) {
      this.#view.breach(this.name, `${who}: it was told of ${known.revision} already`);
    }
    if (known !== undefined && isReset && !this.#replaced.has(member) && !this.#forgetsChanges) {
      this.#view.breach(this.name, `${who}: ${member} resets it, and never had another state`);
    }
    this.#watches.set(watch, { client, gone, toldAt, versions, revision });
    for (const { name, value, version } of changed) {
      const before = versions.get(name);
      if (isReset && value === 0) {
        gone.add(name);
        continue;
      }
      // A deleted key may have been recreated and deleted before a reset. A reset without changes is not reported.
      const wasGone = this.#values.get(name)?.get(before ?? 0) === 0;
      const mayBeReset = this.#forgetsChanges || Math.max(...this.#replaced.values()) > (toldAt.get(name) ?? 0);
      const isAnyLater = gone.delete(name) || isReset || (wasGone && (mayBeReset || this.#forgetsSettings));
      const isNext = before === undefined || (isAnyLater ? version > before : version === before + 1);
      if (!isNext) this.#view.breach(this.name, `${who}: version ${version} of ${name} comes behind ${before}`);
      versions.set(name, version);
      toldAt.set(name, revision);
      this.#show(name, version, value, who);
    }
  }

  #show(name: string, version: number, value: number, who: string): void {
    if (version === 0) return;
    let values = this.#values.get(name);
    if (values === undefined) this.#values.set(name, (values = new Map()));
    const known = values.get(version);
    if (known !== undefined && known !== value) {
      this.#view.breach(this.name, `${who}: version ${version} of ${name} is ${value}, others were shown ${known}`);
    }
    values.set(version, value);
  }
}
