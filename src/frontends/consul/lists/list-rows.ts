import { nodeService } from '../../../domain/instances/placed-id.ts';
import { textBytes, type ViewDefinition } from '../../../registry/api/views/view-page.ts';
import { filterFor } from '../filter.ts';
import type { Parameters } from '../parameters.ts';
import { consulFieldsOf } from '../registrations/consul-fields.ts';
import { nodeTest } from '../service-reads.ts';
import { catalogOf, isOfService, sample, type ServiceEntry } from '../shapes.ts';

/** A view whose rows come from Consul's form of an instance. */
export interface EntryView<Row> extends Omit<ViewDefinition<Row>, 'rowsOf'> {
  readonly rowsOf: (entry: ServiceEntry) => readonly Row[];
}

export interface CheckRow {
  readonly json: string;
  readonly node: string;
  /** Identifies a check of the node, which each of its services repeats. Empty for the check of a service. */
  readonly key: string;
}

export interface NodeRow {
  readonly json: string;
  readonly node: string;
}

export interface ServiceRow {
  /** Rows with one key become one member of the response. */
  readonly key: string;
  /** The name in its original case, if known. */
  readonly name: string | undefined;
  readonly tags: readonly string[];
  /** The member of the JSON object. */
  readonly json: string;
}

/** `health/state/STATUS`. */
export function checkView(parameters: Parameters, status: string): EntryView<CheckRow> {
  const isOnNode = nodeTest(parameters);
  const filter = filterFor(parameters, sample.Checks[0]);
  return {
    key: keyOf(`checks/${status}`, parameters),
    rowsOf: (entry) =>
      (isOnNode(entry.Node) ? entry.Checks : [])
        .filter((check) => (status === 'any' || check.Status === status) && filter(check))
        .map((check) => ({
          json: JSON.stringify(check),
          node: check.Node,
          key: check.ServiceID === '' ? JSON.stringify([check.Node, check.CheckID, check.Status]) : '',
        })),
    bytesOf: ({ json, key, node }) => textBytes(json) + textBytes(key) + textBytes(node),
  };
}

/** `catalog/nodes`. */
export function nodeView(parameters: Parameters): EntryView<NodeRow> {
  const hasMeta = nodeTest(parameters);
  const filter = filterFor(parameters, sample.Node);
  return {
    key: keyOf('nodes', parameters),
    rowsOf: ({ Node: node }) =>
      hasMeta(node) && filter(node) ? [{ json: JSON.stringify(node), node: node.Node }] : [],
    bytesOf: ({ json, node }) => textBytes(json) + textBytes(node),
  };
}

/** `catalog/services`. */
export const serviceView: ViewDefinition<ServiceRow> = {
  key: 'services',
  rowsOf: (instance) => {
    const written = consulFieldsOf(instance);
    const service = instance.spec?.service ?? '';
    const tags = written?.tags ?? instance.spec?.tags ?? [];
    return service === nodeService ? [] : [serviceRow(service, written?.name, tags)];
  },
  merge: (rows) => [...new ServiceRows().add(rows).merged()],
  bytesOf: ({ json, key, tags }) =>
    tags.reduce((sum, tag) => sum + textBytes(tag), textBytes(json) + 3 * textBytes(key)),
};

/** `catalog/services` with only the matching instances. */
export function filteredServiceView(parameters: Parameters): EntryView<ServiceRow> {
  const isOnNode = nodeTest(parameters);
  const filter = filterFor(parameters, catalogOf(sample));
  return {
    ...serviceView,
    key: keyOf('services', parameters),
    rowsOf: (entry) =>
      isOfService(entry) && isOnNode(entry.Node) && filter(catalogOf(entry))
        ? [serviceRow(entry.Service.Service, undefined, entry.Service.Tags)]
        : [],
  };
}

export function serviceRow(key: string, name: string | undefined, given: readonly string[]): ServiceRow {
  const tags = [...new Set(given)].sort();
  return { key, name, tags, json: `${JSON.stringify(name ?? key)}:${JSON.stringify(tags)}` };
}

/** Unites the tags of the rows of each service. */
export class ServiceRows {
  readonly #byKey = new Map<string, [ServiceRow, ...ServiceRow[]]>();

  add(rows: readonly ServiceRow[]): this {
    for (const row of rows) if (this.#byKey.get(row.key)?.push(row) === undefined) this.#byKey.set(row.key, [row]);
    return this;
  }

  *merged(): Generator<ServiceRow, void, undefined> {
    for (const rows of this.#byKey.values()) yield rows.length === 1 ? rows[0] : united(rows[0].key, rows);
  }
}

function united(key: string, rows: readonly ServiceRow[]): ServiceRow {
  const tags = rows.flatMap((row) => row.tags);
  return serviceRow(key, rows.findLast(({ name }) => name !== undefined)?.name, tags);
}

function keyOf(kind: string, parameters: Parameters): string {
  return JSON.stringify([kind, parameters.text('filter'), parameters.all('node-meta')]);
}
