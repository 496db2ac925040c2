import type { FollowedReplica } from '../api/change-or-time.ts';
import { checkKey, checkKeyPrefix } from '../api/key-checks.ts';
import type { ConfigApi, KeyName } from '../api/config-types.ts';
import type { KeysApi } from '../api/keys-api.ts';
import type { Caller } from '../api/types.ts';
import type { Access } from '../auth/access.ts';
import type { Clock } from '../base/clock.ts';
import { type ConfigKey, configScope } from '../state-machine/config-table.ts';
import { type KeyStep, ownKeys } from '../state-machine/key-steps.ts';
import { type Answer, type Area, type Asked, Failed, isRead, unsupported } from './asked.ts';
import { bodyOf } from './body.ts';
import { flagsOf, noHold, revisionAt, shownKey, unknownLease } from './key-texts.ts';
import { BadRequest } from './parameters.ts';
import { leaseOf } from './session-paths.ts';
import { recordsSubject } from './table-subject.ts';
import { repeated } from './repeated.ts';
import type { Waiting } from './waiting.ts';

/** As Consul limits a value. */
const valueBytesMax = 512 * 1024;
const pageSize = 1_000;
/** Keys that a call deletes at the same time. */
const deletedAtOnce = 64;

export interface KeysOptions {
  readonly access: Access;
  readonly clock: Clock;
  readonly config: Pick<ConfigApi, 'get' | 'list'>;
  readonly keys: KeysApi;
  readonly replica: FollowedReplica;
}

/** Settings as Consul's clients read and write them: `kv/`. */
export class KeyPaths implements Area {
  readonly #options: KeysOptions;
  readonly #waiting: Waiting;

  constructor(options: KeysOptions, waiting: Waiting) {
    this.#options = options;
    this.#waiting = waiting;
  }

  async answer(asked: Asked, key: string): Promise<Answer> {
    const { caller, namespace, parameters, request } = asked;
    const name = { namespace, key };
    const isPrefix = parameters.has('recurse') || parameters.has('keys');
    if (key === '' && !isPrefix) throw new BadRequest('Missing key name');
    checkName(key, isPrefix);
    if (request.method === 'PUT') return { body: await this.#put(name, asked) };
    if (request.method === 'DELETE') return { body: await this.#delete(name, asked) };
    if (!isRead(asked)) throw unsupported(`${request.method} /v1/${parameters.path}`);
    const subject = recordsSubject(this.#options.replica, configScope(namespace), (id) =>
      isPrefix ? id.startsWith(key) : id === key,
    );
    const index = await this.#waiting.until(asked, subject);
    const found = await this.#read(name, isPrefix, caller);
    const [first] = found;
    if (first === undefined) return { status: 404, body: '', index };
    if (parameters.has('keys')) return { index, body: foldersOf(found, key, parameters.text('separator')) };
    if (parameters.has('raw')) return { index, body: first.value };
    return {
      index: isPrefix ? index : this.#waiting.at(first.modifyRevision),
      isWide: true,
      body: found.map(({ hold, ...each }) => shownKey({ ...each, ...(hold ?? noHold) }, this.#waiting)),
    };
  }

  /** @returns Empty: there are none. */
  async #read({ key, namespace }: KeyName, isPrefix: boolean, caller: Caller): Promise<readonly ConfigKey[]> {
    const { config } = this.#options;
    const freshness = { consistency: 'stale', minRevision: 0 } as const;
    if (!isPrefix) return (await config.get({ namespace, key, ...freshness }, caller)).keys;
    const found: ConfigKey[] = [];
    for (let afterKey = ''; ; ) {
      const asked = { namespace, prefix: key, keysOnly: false, pageSize, afterKey, ...freshness };
      const { keys, more } = await config.list(asked, caller);
      found.push(...keys.filter((each) => !ownKeys.test(each.key)));
      afterKey = keys.at(-1)?.key ?? '';
      if (!more) return found;
    }
  }

  /** Returns false if a condition does not hold, or another session has the key. */
  async #put({ key, namespace }: KeyName, { caller, parameters, request }: Asked): Promise<boolean> {
    const value = await bodyOf(request, valueBytesMax);
    const written = { key, value, flags: flagsOf(parameters.text('flags')) };
    const [condition, ...others] = ['cas', 'acquire', 'release'].filter((name) => parameters.has(name));
    if (others.length > 0) throw new BadRequest(`Conflicting flags: choose one of ${condition}, ${others.join(', ')}`);
    const session = parameters.text(condition ?? '');
    const step: KeyStep =
      condition === undefined
        ? { kind: 'set', ...written }
        : condition === 'cas'
          ? { kind: 'set-at', ...written, revision: revisionAt(session) }
          : {
              kind: condition === 'acquire' ? 'lock' : 'unlock',
              ...written,
              leaseId: leaseOf(session) ?? unknownLease,
            };
    const { clock, keys } = this.#options;
    const make = () => keys.make({ namespace, steps: [step] }, caller);
    // To write a value twice, or to get a key twice for one session, changes nothing more.
    const mayRepeat = step.kind === 'set' || step.kind === 'lock';
    const { failures } = await (mayRepeat ? repeated(make, clock) : make());
    if (failures[0]?.problem === 'no-session') throw new Failed(`invalid session "${session}"`);
    return failures.length === 0;
  }

  async #delete({ key, namespace }: KeyName, { caller, parameters }: Asked): Promise<boolean> {
    const { access, keys } = this.#options;
    const isAny = !parameters.has('cas');
    if (!parameters.has('recurse')) {
      const step: KeyStep = isAny
        ? { kind: 'delete', key }
        : { kind: 'delete-at', key, revision: revisionAt(parameters.text('cas')) };
      return (await keys.make({ namespace, steps: [step] }, caller)).failures.length === 0;
    }
    if (!isAny) throw new BadRequest('Conflicting flags: choose one of cas, recurse');
    // Otherwise the caller would delete the keys that it sees, and take the others for gone.
    access.check('ConfigTxn', caller, () => [`${namespace}/${key}*`]);
    const names = (await this.#read({ key, namespace }, true, caller)).map((each) => each.key);
    for (let at = 0; at < names.length; at += deletedAtOnce) {
      const some = names.slice(at, at + deletedAtOnce);
      await Promise.all(some.map((name) => keys.make({ namespace, steps: [{ kind: 'delete', key: name }] }, caller)));
    }
    return true;
  }
}

function checkName(key: string, isPrefix: boolean): void {
  if (isPrefix) checkKeyPrefix('key', key);
  else checkKey('key', key);
}

/** Names up to the next separator, each once. */
function foldersOf(keys: readonly ConfigKey[], prefix: string, separator: string): readonly string[] {
  if (separator === '') return keys.map(({ key }) => key);
  const names = keys.map(({ key }) => {
    const end = key.indexOf(separator, prefix.length);
    return end < 0 ? key : key.slice(0, end + separator.length);
  });
  return [...new Set(names)];
}
