import { must } from '../../../base/assert.ts';
import { serviceTarget } from '../../../registry/auth/permissions.ts';
import { printedName } from '../../../registry/api/rejection.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import { type ConsulResponse, type ConsulRequest, checkDatacenter, requireMethod, ServerError } from '../request.ts';
import { type Fields, fieldsOf } from '../body.ts';
import type { Members } from '../members.ts';
import { checkOneService } from '../nodes/id-lookup.ts';
import type { Registered } from './registered.ts';
import type { RegistrationDraft } from './registration-draft.ts';
import { putChecks, putNode, putService, removeCheck } from './registration-edits.ts';
import type { RegistrationWriter } from './registration-writer.ts';
import type { StoredNode } from './consul-fields.ts';

const bodyBytesMax = 512 * 1024;

/** `catalog/register` and `catalog/deregister`. */
export class CatalogWrites {
  readonly #members: Members;
  readonly #writer: RegistrationWriter;

  constructor(members: Members, writer: RegistrationWriter) {
    this.#members = members;
    this.#writer = writer;
  }

  async register(request: ConsulRequest): Promise<ConsulResponse> {
    const fields = await requestFields(request);
    const { namespace } = request;
    const checks = checksByService(fields);
    const service = fields.part('Service');
    if (service?.has('Service') === false && !service.has('Name')) throw new ServerError('Must provide service name');
    await this.#writer.write(request, (draft) => {
      const own = this.#nodeIn(fields, namespace);
      const node = { name: own.name, address: own.address };
      if (service !== undefined) {
        putService(draft, { fields: service, namespace, node, isOfAgent: false, replacesChecks: false });
      }
      const needsRecord = checks.has('') && this.#writer.registered.recordOf(namespace, node.name) === undefined;
      if (!fields.flag('SkipNodeUpdate') || needsRecord) putNode(draft, own);
      for (const [id, definitions] of checks) {
        const found = onNode(draft, node.name, id);
        if (found.length === 0) throw new ServerError(`Missing service registration for ServiceID "${id}"`);
        const targets = definitions.map((check) => targetOf(draft, check, found));
        for (const target of new Set(targets)) {
          putChecks(
            draft,
            target.name,
            definitions.filter((_, i) => targets[i] === target),
          );
        }
      }
    });
    return { body: true };
  }

  async deregister(request: ConsulRequest): Promise<ConsulResponse> {
    const fields = await requestFields(request);
    const [node, serviceId, checkId] = [fields.text('Node'), fields.text('ServiceID'), fields.text('CheckID')];
    if (serviceId !== '') {
      await this.#writer.write(request, (draft) => {
        for (const { name } of onNode(draft, node, serviceId)) draft.remove(name);
      });
    } else if (checkId !== '') {
      await this.#writer.write(request, (draft) => {
        const all = this.#writer.registered.withCheck(request.namespace, checkId).filter((each) => each.node === node);
        for (const { name } of draft.preferChangeable(all)) removeCheck(draft, name, checkId);
      });
    } else {
      await this.#deregisterNode(request, node);
    }
    return { body: true };
  }

  /** A large node takes several commands. An instance that registers again meanwhile is not removed twice. */
  async #deregisterNode(request: ConsulRequest, node: string): Promise<void> {
    const removed = new Set<string>();
    for (let hasMore = true; hasMore;) {
      let batch: readonly InstanceName[] = [];
      await this.#writer.write(request, (draft) => {
        const all = this.#writer.registered.onNode(request.namespace, node).map(({ name }) => name);
        const left = all.filter((name) => !removed.has(printedName(name)));
        draft.options.access.check('Deregister', request.caller, () => left.map(serviceTarget));
        for (const name of left) if (!draft.isFull) draft.remove(name);
        batch = draft.changed().map(({ name }) => name);
        hasMore = batch.length < left.length;
      });
      for (const name of batch) removed.add(printedName(name));
    }
  }

  /** With `SkipNodeUpdate`, a request may name nothing but the node. */
  #nodeIn(fields: Fields, namespace: string): StoredNode {
    const name = fields.text('Node');
    const address = fields.text('Address');
    if (fields.flag('SkipNodeUpdate')) {
      const known = this.#members.withId(name)?.Address ?? this.#writer.registered.recordOf(namespace, name)?.address;
      const own = known || address || (fields.part('Service')?.text('Address') ?? '');
      if (own !== '') return { name, address: own };
    }
    if (address === '') throw new ServerError('Must provide address if SkipNodeUpdate is not set');
    const [id, meta, tagged] = [fields.text('ID'), fields.pairs('NodeMeta'), fields.pairs('TaggedAddresses')];
    return {
      name,
      address,
      ...(id === '' ? {} : { id }),
      ...(Object.keys(meta).length === 0 ? {} : { meta }),
      ...(Object.keys(tagged).length === 0 ? {} : { tagged }),
    };
  }
}

async function requestFields(request: ConsulRequest): Promise<Fields> {
  requireMethod('PUT', request);
  const fields = await fieldsOf(request.request, bodyBytesMax);
  checkDatacenter(fields.text('Datacenter'), request.datacenter);
  if (fields.text('Node') === '') throw new ServerError('Must provide node');
  return fields;
}

/** By `ServiceID`, which is empty for the checks of the node. */
function checksByService(fields: Fields): ReadonlyMap<string, readonly Fields[]> {
  const groups = new Map<string, Fields[]>();
  for (const check of [fields.part('Check') ?? [], fields.parts('Checks')].flat()) {
    const group = groups.get(check.text('ServiceID')) ?? [];
    group.push(check);
    groups.set(check.text('ServiceID'), group);
  }
  return groups;
}

/** @param serviceId Empty for the record of the node. */
function onNode(draft: RegistrationDraft, node: string, serviceId: string): readonly Registered[] {
  const found = draft.withId(node, serviceId || node);
  return draft.preferChangeable(found.filter(({ record }) => (record === undefined) === (serviceId !== '')));
}

/** Chooses among the services with a check's `ServiceID`, since an external monitor may change those of all teams. */
function targetOf(draft: RegistrationDraft, check: Fields, found: readonly Registered[]): Registered {
  const checkId = check.text('CheckID') || check.text('ID') || check.text('Name');
  const named = found.filter(({ name }) => name.service === check.text('ServiceName').toLowerCase());
  const holders = found.filter(({ checkIds }) => checkIds.includes(checkId));
  const meant = [named, holders].find(({ length }) => length > 0) ?? found;
  const changeable = meant.filter(({ name }) => draft.mayChange(name));
  const lookup = { kind: 'service', id: check.text('ServiceID') } as const;
  checkOneService(draft.options.access, lookup, changeable, "Set the check's ServiceName");
  return must(meant[0], 'a registration');
}
