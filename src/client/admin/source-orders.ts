import {
  type AppliedObject,
  type AppliedRecord,
  type ObjectKind,
  objectKinds,
  type ObjectName,
} from '../../domain/applied.ts';
import { rollcall } from '../../gen/rollcall.js';
import { fieldsOf, type SendOrder } from '../calls/answers.ts';

/** @internal */
export interface SourceRecords {
  readonly records: AppliedRecord[];
  /** Stands for the records that the caller may not read. The identity is empty unless the caller knows it. */
  readonly unreadable: { readonly permission: string; readonly identity: string }[];
}

/**
 * The calls of rollcall.v1.Sources, for the command line.
 * @internal
 */
export class SourceOrders {
  readonly #send: SendOrder;

  constructor(send: SendOrder) {
    this.#send = send;
  }

  async appliedBy(source: string): Promise<SourceRecords> {
    const records: AppliedRecord[] = [];
    const unreadable: SourceRecords['unreadable'] = [];
    let pageToken = '';
    do {
      const page = await this.#send('listApplied', { source, pageToken }, { write: false });
      records.push(...page.records.flatMap(fromApplied));
      unreadable.push(...page.unreadable.map((each) => fieldsOf(rollcall.v1.UnreadableApplied, each)));
      pageToken = page.nextPageToken;
    } while (pageToken !== '');
    return { records, unreadable };
  }

  /** The records of all sources. */
  async appliedTo(names: readonly ObjectName[]): Promise<AppliedRecord[]> {
    const objects = names.map(({ kind, name, namespace }) => ({ kind, namespace, name }));
    return (await this.#send('listApplied', { objects }, { write: false })).records.flatMap(fromApplied);
  }

  async setApplied(source: string, objects: readonly AppliedObject[]): Promise<void> {
    const records = objects.map(({ digest, kind, name, namespace }) => ({ kind, namespace, name, digest }));
    await this.#send('setApplied', { source, records }, { write: true });
  }

  async keyNamespaces(of: 'settings' | 'locks' = 'settings'): Promise<string[]> {
    const namespaces: string[] = [];
    for (;;) {
      const request = { afterNamespace: namespaces.at(-1) ?? '', ofLocks: of === 'locks' };
      const page = await this.#send('listKeyNamespaces', request, { write: false });
      namespaces.push(...page.namespaces);
      if (!page.more) return namespaces;
    }
  }
}

/** Leaves out the kinds of a later version, so that they are not pruned. */
function fromApplied(message: rollcall.v1.Applied.$Properties): AppliedRecord[] {
  const record = fieldsOf(rollcall.v1.Applied, message);
  const kind = record.kind as ObjectKind;
  return objectKinds.includes(kind) ? [{ ...record, kind }] : [];
}
