import { RollcallError } from '../../../domain/errors.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { quoted } from '../../../domain/limits/field-checks.ts';
import { type KeysApi, returnsValues, type StepsResponse } from '../../../registry/api/config/keys-api.ts';
import { type KeyStep, stepLimits, type StepFailure } from '../../../core/state-machine/tables/key-steps.ts';
import { type ConsulResponse, type PathHandler, type ConsulRequest, requireMethod, unsupported } from '../request.ts';
import { bodyOf, Fields, TooLarge } from '../body.ts';
import { parseJson } from '../json-text.ts';
import { flagsOf, revisionAt, renderKey, unknownLease } from './key-format.ts';
import { LazyJson } from '../responses/lazy-json.ts';
import { BadRequest } from '../parameters.ts';
import { leaseOf, sessionIdOf } from './session-paths.ts';
import type { BlockingQueries } from '../blocking-queries.ts';

/** Base64 adds a third to the size of the values. */
const bodyBytesMax = 2 * 1024 * 1024;
const otherKinds = ['Node', 'Service', 'Check'] as const;

interface OperationError {
  readonly OpIndex: number;
  readonly What: string;
}

interface KeyFields {
  readonly key: string;
  readonly value: Uint8Array;
  readonly flags: string;
  readonly index: string;
  readonly session: string;
}

const verbs: Readonly<Record<string, (fields: KeyFields) => KeyStep>> = {
  set: (fields) => ({ kind: 'set', ...writtenIn(fields) }),
  cas: (fields) => ({ kind: 'set-at', ...writtenIn(fields), revision: revisionAt(fields.index) }),
  lock: (fields) => ({ kind: 'lock', ...writtenIn(fields), leaseId: leaseIn(fields) }),
  unlock: (fields) => ({ kind: 'unlock', ...writtenIn(fields), leaseId: leaseIn(fields) }),
  get: ({ key }) => ({ kind: 'get', key }),
  'get-or-empty': ({ key }) => ({ kind: 'get-if-there', key }),
  'get-tree': ({ key }) => ({ kind: 'get-all', prefix: key }),
  'check-index': ({ index, key }) => ({ kind: 'check-at', key, revision: revisionAt(index) }),
  'check-session': (fields) => ({ kind: 'check-lock', key: fields.key, leaseId: leaseIn(fields) }),
  'check-not-exists': ({ key }) => ({ kind: 'check-absent', key }),
  delete: ({ key }) => ({ kind: 'delete', key }),
  'delete-tree': ({ key }) => ({ kind: 'delete-all', prefix: key }),
  'delete-cas': ({ index, key }) => ({ kind: 'delete-at', key, revision: revisionAt(index) }),
};

/** Serves `txn`: several operations on keys, applied atomically. */
export class Transactions implements PathHandler {
  readonly #options: { readonly keys: KeysApi };
  readonly #waiting: BlockingQueries;

  constructor(options: { readonly keys: KeysApi }, waiting: BlockingQueries) {
    this.#options = options;
    this.#waiting = waiting;
  }

  async respond(request: ConsulRequest, path: string): Promise<ConsulResponse | undefined> {
    if (path !== '') return undefined;
    requireMethod('PUT', request);
    const { caller, namespace } = request;
    const parsed = (await operationsIn(request)).map(stepOf);
    const steps = parsed.filter((each) => 'kind' in each);
    if (steps.length < parsed.length) return failure(parsed.filter((each) => 'What' in each));
    // Afterwards it would be too late to reject a transaction that writes.
    if (returnsValues(steps)) await request.work.reserve(stepLimits.readBytesMax);
    const response = await this.#options.keys.make({ namespace, steps }, caller).catch((error: unknown) => {
      const isTooLarge = error instanceof RollcallError && error.field === 'operations';
      throw isTooLarge ? new TooLarge(`Cumulative size of key data is too large: ${error.message}`) : error;
    });
    if (response.failures.length === 0) {
      const body = LazyJson.object([{ Results: this.#results(steps, response), Errors: null }], Object.entries);
      return { body, isWide: true };
    }
    const errors = response.failures.map((each) => {
      return { OpIndex: each.step, What: this.#textOf(each, steps[each.step]) };
    });
    return failure(errors);
  }

  #results(steps: readonly KeyStep[], { revision, rows }: StepsResponse): LazyJson {
    return LazyJson.array(steps.entries(), ([i, step]) => {
      const found = rows.filter((row) => row.step === i);
      if (found.length === 0 && step.kind === 'get-if-there') return [{ KV: emptyKey(step.key) }];
      return found.map(({ createRevision, modifyRevision, ...row }) => {
        const revisions = { createRevision: createRevision || revision, modifyRevision: modifyRevision || revision };
        return { KV: renderKey({ ...row, ...revisions }, this.#waiting) };
      });
    });
  }

  #textOf({ found, problem }: StepFailure, step: KeyStep | undefined): string {
    if (step !== undefined && 'value' in step && 'leaseId' in step && step.leaseId === 0) return 'missing session';
    const name = JSON.stringify(step === undefined ? '' : 'key' in step ? step.key : step.prefix);
    const kind = step?.kind ?? '';
    const holder = found === 0 ? '' : sessionIdOf(found);
    const checked = kind === 'check-at' ? 'index' : 'session';
    const texts: Readonly<Record<StepFailure['problem'], () => string>> = {
      absent: () => `${kind === 'get' ? '' : `failed to check ${checked}, `}key ${name} doesn't exist`,
      there: () => `key ${name} exists`,
      changed: () =>
        kind === 'check-at'
          ? `failed index check for key ${name}, current modify index ${this.#waiting.at(found)}`
          : `failed to ${kind === 'set-at' ? 'set' : 'delete'} key ${name}, index is stale`,
      locked: () => {
        if (kind === 'check-lock') return `failed session check for key ${name}, current session "${holder}"`;
        const reason = kind === 'lock' ? 'is already held' : "isn't held, or is held by another session";
        return `failed to ${kind} key ${name}, lock ${reason}`;
      },
      'not-given-yet': () => `failed to lock key ${name} due to lock delay`,
      'no-session': () => 'invalid session',
      'too-much': () => `more keys or bytes begin with ${name} than one transaction may read or delete`,
    };
    return texts[problem]();
  }
}

function failure(errors: readonly OperationError[]): ConsulResponse {
  return { status: 409, body: { Results: null, Errors: errors } };
}

async function operationsIn({ request }: ConsulRequest): Promise<readonly unknown[]> {
  const operations = parseJson(await bodyOf(request, bodyBytesMax));
  if (!Array.isArray(operations)) throw new BadRequest('Failed to parse body: it must be a list of operations');
  const { stepsMax } = stepLimits;
  if (operations.length <= stepsMax) return operations as readonly unknown[];
  throw new TooLarge(`Transaction contains too many operations (${operations.length} > ${stepsMax})`);
}

function stepOf(operation: unknown, i: number): KeyStep | OperationError {
  const kinds = new Fields(operation, `[${i}]`);
  const other = otherKinds.find((kind) => kinds.part(kind) !== undefined);
  if (other !== undefined) throw unsupported(`operations of the kind ${other} in a transaction`);
  const fields = kinds.part('KV');
  const verb = fields?.text('Verb') ?? '';
  const make = Object.hasOwn(verbs, verb) ? verbs[verb] : undefined;
  if (fields === undefined || make === undefined) return { OpIndex: i, What: `unknown KV verb ${quoted(verb)}` };
  const key = fields.text('Key');
  if (key === '' && !verb.endsWith('-tree')) return { OpIndex: i, What: 'Must provide key' };
  const text = fields.text('Value');
  const value = Buffer.from(text, 'base64');
  // Node.js skips invalid characters, so a different value would be stored.
  if (value.toString('base64') !== text)
    throw new BadRequest(`Failed to parse body: illegal base64 in [${i}].KV.Value`);
  const { configValueBytesMax: max } = apiLimits;
  if (value.length > max) {
    throw new TooLarge(`Value for key ${quoted(key)} is too large (${value.length} > ${max} bytes)`);
  }
  return make({
    key,
    value,
    flags: fields.digits('Flags'),
    session: fields.text('Session'),
    index: fields.digits('Index'),
  });
}

function writtenIn({ flags, key, value }: KeyFields) {
  return { key, value, flags: flagsOf(flags) };
}

/** Returns 0 without a session. */
function leaseIn({ session }: KeyFields): number {
  return session === '' ? 0 : (leaseOf(session) ?? unknownLease);
}

/** Consul's representation of a missing key. */
function emptyKey(key: string): object {
  return { LockIndex: 0, Key: key, Flags: 0, Value: null, CreateIndex: 0, ModifyIndex: 0 };
}
