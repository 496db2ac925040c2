import type { Remote } from './remote-http.ts';

/**
 * Warns of services that are exported under another name than their originals have, such as `orderservice` beside
 * `OrderService`. Only a `rename` is a lasting cure, because the registry forgets a name with its last instance.
 */
export class Spellings {
  readonly #remote: Remote;
  /** The registry's names that differ, by the name in Rollcall. */
  #listed = new Map<string, string>();
  /** Those that an export has missed. They stay known after the last original has stopped, when callers fail. */
  readonly #missed = new Map<string, string>();
  readonly #exported = new Set<string>();

  constructor(remote: Remote) {
    this.#remote = remote;
  }

  get warnings(): readonly string[] {
    return [...this.#missed]
      .filter(([here]) => this.#exported.has(here))
      .map(
        ([here, there]) =>
          `the registry's callers know a service by another name, and miss its copies; add \`${JSON.stringify(there)}: ${here}\` to \`rename\``,
      );
  }

  /** Call it after each read, with all services. @param aliasOf A second name under which a service is imported. */
  listed(services: Iterable<string>, aliasOf?: (service: string) => string | undefined): void {
    const { config, names } = this.#remote;
    const pairs = [...services]
      .filter((there) => !Object.hasOwn(config.rename, there))
      .flatMap((there) => [there, aliasOf?.(there) ?? there].map((name) => [names.of(name), there] as const));
    this.#listed = new Map(pairs.filter(([here, there]) => here !== there));
    this.#exported.clear();
  }

  /** @param service The name of a copy in the registry. */
  exported(service: string): void {
    this.#exported.add(service);
    const there = this.#listed.get(service);
    if (there !== undefined && !Object.hasOwn(this.#remote.config.rename, service)) this.#missed.set(service, there);
  }
}
