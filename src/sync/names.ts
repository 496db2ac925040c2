import type { RegistryConfig } from './config.ts';
import { type Direction, selects } from '../domain/sync-status.ts';

/** Which services go in one direction, and under which names. */
export class ServiceNames {
  readonly #wanted: readonly string[];
  readonly #unwanted: readonly string[];
  readonly #renamed: ReadonlyMap<string, string>;
  readonly #direction: Direction;

  constructor(config: Pick<RegistryConfig, Direction | 'except' | 'rename'>, direction: Direction) {
    this.#direction = direction;
    this.#wanted = config[direction];
    this.#unwanted = config.except;
    const pairs = Object.entries(config.rename);
    this.#renamed = new Map(
      pairs.map(([there, here]) => (direction === 'import' ? [there.toLowerCase(), here] : [here, there])),
    );
  }

  /** The configured names; undefined if any ends in `*`, so that the source must list its services. */
  get exact(): readonly string[] | undefined {
    return this.#wanted.some((name) => name.endsWith('*')) ? undefined : this.#wanted;
  }

  /** The configured names without `*`. */
  get named(): readonly string[] {
    return this.#wanted.filter((name) => !name.endsWith('*'));
  }

  /** For advice: the keys that select the services. */
  get settings(): string {
    return this.#direction === 'import' ? '`import`, `url` and `scope`' : '`export` and `namespace`';
  }

  /** @param service As the source names it. */
  wants(service: string): boolean {
    return selects({ services: this.#wanted, except: this.#unwanted }, service);
  }

  /** Whether a wanted service may have this name in the target. */
  mayGive(name: string): boolean {
    const renamed = [...this.#renamed].filter(([, to]) => to === name).map(([from]) => from);
    return [name, ...renamed].some((from) => this.wants(from)) || this.#wanted.some((from) => this.of(from) === name);
  }

  /** @param name That of a copy in the target. */
  isNoLongerExported(name: string): boolean {
    if (this.#direction !== 'export') return false;
    const [from = name] = [...this.#renamed].find(([, to]) => to.toLowerCase() === name.toLowerCase()) ?? [];
    return !this.wants(from);
  }

  /** The name in the target. */
  of(service: string): string {
    const name = service.toLowerCase();
    return this.#renamed.get(name) ?? (this.#direction === 'import' ? name.replace(/[^a-z0-9._-]/g, '-') : name);
  }
}
