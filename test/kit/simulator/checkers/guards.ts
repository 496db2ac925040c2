import type { Observer, RunView, SimEvent } from '../types.ts';
import type { Ledger, PolicyChange } from './ledger.ts';
import type { LoggedShare } from './table-commands.ts';

type Route = Extract<PolicyChange, { kind: 'route' }>;

/** The only version whose reports are worse than those of the others. */
export const badVersion = 'bad';

interface Service {
  readonly route: Route;
  /** The route that a rollback must restore. */
  readonly restored: readonly LoggedShare[];
}

/**
 * Checks rollbacks against the history of routes. In these runs, a route without a guard names no version that ever
 * gets one, so a rollback scales no share.
 */
export class GuardChecker implements Observer {
  readonly name = 'guards';
  readonly #view: RunView;
  readonly #ledger: Ledger;
  readonly #services = new Map<string, Service>();
  /** The path and the start time of each guard that was rolled back. */
  readonly #rolledBack = new Set<string>();
  #policiesTo = 0;

  constructor(view: RunView, ledger: Ledger) {
    this.#view = view;
    this.#ledger = ledger;
  }

  see(event: SimEvent): void {
    if (event.kind !== 'applied') return;
    const { policies } = this.#ledger;
    for (let policy = policies[this.#policiesTo]; policy !== undefined; policy = policies[++this.#policiesTo]) {
      if (policy.kind === 'route') this.#changed(policy);
    }
  }

  /** The operator guards the bad version once more after the faults, a minute or longer before the end. */
  atEnd(): void {
    for (const { route } of this.#services.values()) {
      if (route.guard?.version !== badVersion || route.guard.state !== 'watching') continue;
      this.#view.breach(this.name, `${route.path} has had its bad version since ${route.atMs}, without a rollback`);
    }
  }

  #changed(route: Route): void {
    const { guard, path, revision, shares } = route;
    const known = this.#services.get(path);
    if (guard?.state === 'rolled-back') {
      const problem = this.#problemOf(route, known);
      if (problem !== '') this.#view.breach(this.name, `revision ${revision} rolls back ${path}${problem}`);
      this.#rolledBack.add(`${path} ${guard.startTimeMs}`);
    }
    // A guard that replaces another one starts from the rollback of that one.
    const others = (known?.restored ?? []).filter(({ version }) => version !== guard?.version);
    const restored = guard?.state === 'watching' ? [{ version: guard.version, percent: 0 }, ...others] : shares;
    this.#services.set(path, { route, restored });
  }

  #problemOf({ guard, path, shares }: Route, known: Service | undefined): string {
    const present = known?.route.guard;
    if (this.#rolledBack.has(`${path} ${guard?.startTimeMs}`)) return ' a second time';
    const isWatching = present?.state === 'watching' && present.startTimeMs === guard?.startTimeMs;
    if (known === undefined || !isWatching) return ` over the later change of revision ${known?.route.revision}`;
    if (guard?.version !== badVersion) return `, although ${guard?.version} is no worse than the others`;
    const [found, expected] = [shares, known.restored].map(textOf);
    return found === expected ? '' : ` to "${found}", expected "${expected}"`;
  }
}

function textOf(shares: readonly LoggedShare[]): string {
  return shares
    .map(({ percent, version }) => `${version}=${percent}`)
    .sort()
    .join(' ');
}
