import { must } from '../../../../src/base/assert.ts';
import type { HealthCheck, InstanceInput, InstanceKey } from '../../../../src/client/types.ts';
import type { KeyText } from '../types.ts';
import { pathOf } from '../world/targets.ts';
import type { Draw } from './draw.ts';

/** Services that clients compete for, and how many ids each has. */
const contended = [
  { service: 'shop', ids: 6 },
  { service: 'cart', ids: 3 },
] as const;

export const privateService = 'own';
export const services: readonly string[] = [...contended.map(({ service }) => service), privateService];
/** A tag that some instances have, and that some watches and reads filter by. */
export const tag = 'blue';

const contendedSettings = 4;
const firstsOfMany = 20;

/** Each unknown outcome doubles the linearizability search, so an id is retired after this many. */
const unknownMax = 2;

/**
 * The instances that clients use: a few contended ones, and some private to each client. An id with too many unknown
 * outcomes is replaced.
 */
export class KeySpace {
  readonly #slots = contended.flatMap(({ service, ids }) =>
    Array.from({ length: ids }, (_, n) => ({ service, n, generation: 0 })),
  );
  readonly #versions = new Map<string, number>();
  readonly #unknown = new Map<KeyText, number>();
  readonly #incarnations = new Map<KeyText, number>();

  /** Picks a contended key or, with `own`, usually one of this client's private keys. */
  pick(draw: Draw, host: string, own: boolean = false): KeyText {
    if (draw.chance(own ? 0.6 : 0.2)) return keyText(privateService, `${host}-${draw.below(4)}`);
    const { service, n, generation } = must(this.#slots[draw.below(this.#slots.length)], 'slot of a key');
    return keyText(service, generation === 0 ? `i${n}` : `i${n}.${generation}`);
  }

  /** One of a few settings that all clients use. */
  pickSetting(draw: Draw): string {
    return `k${draw.below(contendedSettings)}`;
  }

  /** A long range of adjacent settings. The ranges of most calls largely overlap. */
  manySettings(draw: Draw, countMax: number): string[] {
    const first = draw.below(firstsOfMany);
    return Array.from({ length: draw.within(1, countMax) }, (_, n) => `k-${first + n}`);
  }

  /** The last version of a setting that any client has seen. 0: not found. */
  versionOf(name: string): number {
    return this.#versions.get(name) ?? 0;
  }

  sawVersion(name: string, version: number): void {
    this.#versions.set(name, version);
  }

  /** The newest incarnation that any client has heard of; undefined where none was. */
  incarnationOf(key: KeyText): number | undefined {
    return this.#incarnations.get(key);
  }

  heard(key: KeyText, incarnation: number): void {
    if (incarnation > (this.#incarnations.get(key) ?? 0)) this.#incarnations.set(key, incarnation);
  }

  unknown(key: KeyText): void {
    const count = (this.#unknown.get(key) ?? 0) + 1;
    this.#unknown.set(key, count);
    if (count < unknownMax) return;
    for (const slot of this.#slots) {
      const { service, n, generation } = slot;
      if (key === keyText(service, generation === 0 ? `i${n}` : `i${n}.${generation}`)) slot.generation += 1;
    }
  }
}

function keyText(service: string, id: string): KeyText {
  return `default/${service}/${id}`;
}

export function keyOf(key: KeyText): Required<InstanceKey> {
  const [namespace = '', service = '', id = ''] = key.split('/');
  return { namespace, service, id };
}

function checkOf(key: KeyText, value: number): HealthCheck {
  const fall = 1 + (value % 3);
  return { kind: 'http', path: pathOf(key), intervalMs: 1_000 + (value % 4) * 1_000, timeoutMs: 500, rise: 1, fall };
}

/** The instance that carries a value. */
export function instanceOf(key: KeyText, value: number): InstanceInput {
  return {
    ...keyOf(key),
    endpoints: [{ name: 'main', protocol: 'grpc', address: '10.0.0.1', port: 1 + (value % 60_000) }],
    metadata: { v: String(value) },
    tags: value % 3 === 0 ? [tag] : [],
    ...(value % 2 === 0 ? { check: checkOf(key, value) } : {}),
    ...(value % 4 === 0 ? { moreChecks: [checkOf(key, value + 1)] } : {}),
  };
}
