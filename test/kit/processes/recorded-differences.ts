import type { RecordedResponse, RecordedCall } from './recorded-calls.ts';

/** An intentional difference from the recording. */
export interface Wanted {
  /** Default: in all calls. */
  readonly call?: RegExp;
  /** Status, index, header or field: `status 400 for 500`, `index`, `body[web-1].Service.Port`. */
  readonly at: RegExp;
  readonly reason: string;
}

interface Difference {
  readonly at: string;
  readonly recorded: unknown;
  readonly ours: unknown;
}

type Fields = Readonly<Record<string, unknown>>;

const uuid = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
/** Fields that identify a list entry, in order of preference. */
const names = ['CheckID', 'ServiceID', 'Key', 'ID', 'Name', 'Node'] as const;

/**
 * Compares responses with a recording, field by field. Ids and indexes vary between runs, so ids need only map
 * consistently, and indexes need only grow when the recorded ones do.
 */
export class Comparison {
  readonly #wanted: readonly Wanted[];
  readonly #used = new Set<Wanted>();
  /** Maps recorded ids to ours. */
  readonly #ids = new Map<string, string>();
  readonly #indexes = new Map<string, readonly [recorded: number, ours: number]>();

  constructor(wanted: readonly Wanted[]) {
    this.#wanted = wanted;
  }

  /** Wanted differences that no call has shown. */
  get unused(): readonly Wanted[] {
    return this.#wanted.filter((each) => !this.#used.has(each));
  }

  /** Returns the unintended differences. */
  differences({ answer, call }: RecordedCall, ours: RecordedResponse): readonly string[] {
    return [...this.#all(call, answer, ours)]
      .filter(({ at }) => !this.#isWanted(call, at))
      .map((each) => `${call}: ${each.at}: ${textOf(each.recorded)} was recorded, ${textOf(each.ours)} came`);
  }

  *#all(call: string, recorded: RecordedResponse, ours: RecordedResponse): Generator<Difference, void, undefined> {
    // If the status differs, skip the other comparisons.
    if (recorded.status !== ours.status)
      return yield { at: `status ${ours.status} for ${recorded.status}`, recorded: recorded.body, ours: ours.body };
    if (!this.#growsAlike(call, recorded.index, ours.index))
      yield { at: 'index', recorded: recorded.index, ours: ours.index };
    // Error texts differ between servers.
    if (recorded.status >= 400 && !isFields(recorded.body)) return;
    yield* this.#between('headers', recorded.headers ?? {}, ours.headers ?? {});
    yield* this.#between('body', recorded.body, ours.body);
  }

  *#between(at: string, recorded: unknown, ours: unknown): Generator<Difference, void, undefined> {
    if (Array.isArray(recorded) && Array.isArray(ours)) {
      const [expected, found] = [byLabel(recorded), byLabel(ours)];
      const shared = (one: Fields, other: Fields): string =>
        Object.keys(one)
          .filter((key) => key in other)
          .join(' ');
      const orders = { recorded: shared(expected, found), ours: shared(found, expected) };
      if (orders.recorded !== orders.ours) yield { at: `${at}.order`, ...orders };
      yield* this.#parts(expected, found, (label) => `${at}[${label}]`);
    } else if (isFields(recorded) && isFields(ours)) {
      yield* this.#parts(withAge(recorded), withAge(ours), (name) => `${at}.${name}`);
    } else if (!this.#isSame(recorded, ours) && (at === 'body' || !(isNothing(recorded) && isEmpty(ours)))) {
      yield { at, recorded, ours };
    }
  }

  *#parts(recorded: Fields, ours: Fields, placeOf: (name: string) => string): Generator<Difference, void, undefined> {
    for (const name of new Set([...Object.keys(recorded), ...Object.keys(ours)]))
      yield* this.#between(placeOf(name), recorded[name], ours[name]);
  }

  #isSame(recorded: unknown, ours: unknown): boolean {
    if (typeof recorded !== 'string' || typeof ours !== 'string' || !uuid.test(recorded)) return recorded === ours;
    const known = this.#ids.get(recorded);
    this.#ids.set(recorded, known ?? ours);
    return uuid.test(ours) && (known === undefined || known === ours);
  }

  /** Compares the index with that of the previous response to the same request. */
  #growsAlike(call: string, recorded: number | undefined, ours: number | undefined): boolean {
    if (recorded === undefined || ours === undefined) return recorded === ours;
    const question = call.replace(/[?&](?:index|wait)=[^&]*/g, '');
    const [formerRecorded, formerOurs] = this.#indexes.get(question) ?? [recorded, ours];
    this.#indexes.set(question, [recorded, ours]);
    return Math.sign(recorded - formerRecorded) === Math.sign(ours - formerOurs);
  }

  #isWanted(call: string, at: string): boolean {
    const found = this.#wanted.filter((each) => each.at.test(at) && (each.call?.test(call) ?? true));
    for (const each of found) this.#used.add(each);
    return found.length > 0;
  }
}

/** Indexes differ between clusters, so this keeps only whether an entry was modified after its creation. */
function withAge(fields: Fields): Fields {
  const { CreateIndex: created, ModifyIndex: modified, ...others } = fields;
  if (typeof created !== 'number' || typeof modified !== 'number') return fields;
  return { ...others, ModifyIndex: modified > created ? 'later' : 'as created' };
}

function byLabel(list: readonly unknown[]): Fields {
  const labels = list.map(labelOf);
  return Object.fromEntries(
    list.map((each, i) => {
      const label = labels[i];
      return [label === undefined ? `#${i}` : labels.indexOf(label) < i ? `${label}#${i}` : label, each];
    }),
  );
}

function labelOf(entry: unknown): string | undefined {
  if (typeof entry === 'string') return entry;
  if (!isFields(entry)) return undefined;
  const inner = [entry['Service'], entry['KV']].find(isFields) ?? entry;
  return names
    .map((name) => inner[name])
    .find((each): each is string => typeof each === 'string' && each !== '' && !uuid.test(each));
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** How Consul writes an empty list or map. */
function isNothing(value: unknown): boolean {
  return value === null || value === undefined || isEmpty(value);
}

function isEmpty(value: unknown): boolean {
  return typeof value === 'object' && value !== null && Object.keys(value).length === 0;
}

function textOf(value: unknown): string {
  return value === undefined ? 'nothing' : JSON.stringify(value);
}
