// Converts the response of `health/service` to source records.
import * as z from 'zod';
import { consulWeightUnit } from '../../../domain/instances/registration-source.ts';
import type { SourceRecord } from '../../connector.ts';
import type { ConsulDetails } from './consul-details.ts';
import { consulCheck, consulNode, consulService, copyNodePrefix } from './consul-responses.ts';
import { described, maybeList } from '../fields.ts';

export const serviceEntries = z.array(
  z.object({ Node: consulNode, Service: consulService, Checks: maybeList(consulCheck) }),
);
type Entry = z.output<typeof serviceEntries>[number];

export function recordsOf(entries: readonly Entry[]): readonly SourceRecord[] {
  // The node name identifies a copy even if its metadata was lost.
  const originals = entries.filter(({ Node: node }) => !node.Node.startsWith(copyNodePrefix));
  const counts = new Map<string, number>();
  for (const { Service: service } of originals) counts.set(service.ID, (counts.get(service.ID) ?? 0) + 1);
  return originals.map((each) => {
    const { ID: id, Service: name } = each.Service;
    // An id is unique only on its node, and by default it is the name of the service.
    return recordOf(id === name || counts.get(id) !== 1 ? `${id}.${each.Node.Node}` : id, each);
  });
}

function recordOf(id: string, entry: Entry): SourceRecord {
  const { Checks: checks, Node: node, Service: service } = entry;
  if (service.Kind !== '' && service.Kind !== 'typical')
    return { id, reason: "it is a part of Consul's service mesh", isIntended: true };
  const { Address: address, Meta: metadata, Port: port, Tags: tags, Weights: weights } = service;
  const failing = checks.filter(({ Status: status }) => status === 'critical');
  const isInMaintenance = failing.some(({ CheckID: check }) => /^_(?:node|service)_maintenance/.test(check));
  const checked = ['http', 'grpc'].find((type) =>
    checks.some((check) => check.Type === type && check.ServiceID !== ''),
  );
  const bySpring = metadata['secure'] === undefined ? undefined : metadata['secure'] === 'true' ? 'https' : 'http';
  const protocol = metadata['protocol'] ?? bySpring ?? checked ?? 'tcp';
  return {
    ...described(metadata),
    id,
    place: `node ${node.Node}`,
    endpoints: [{ name: 'main', protocol, address: address || node.Address, port }],
    tags,
    weight: (weights?.Passing ?? 1) * consulWeightUnit,
    consul: detailsOf(entry),
    status: isInMaintenance ? 'draining' : failing.length > 0 ? 'down' : 'up',
  };
}

/** Omits the output of checks, which changes too often. */
function detailsOf({ Checks: checks, Node: node, Service: service }: Entry): ConsulDetails {
  const unlessEmpty = <T extends object>(value: T): T | undefined =>
    Object.keys(value).length > 0 ? value : undefined;
  return {
    id: service.ID,
    node: {
      name: node.Node,
      address: node.Address,
      id: node.ID || undefined,
      meta: unlessEmpty(node.Meta),
      tagged: node.TaggedAddresses,
    },
    checks: checks.map(({ CheckID: id, Name: name, Status: status }) => {
      return { id, name, type: '', status: ['passing', 'critical'].includes(status) ? status : 'warning' };
    }),
    name: service.Service,
    tags: unlessEmpty(service.Tags),
    isAtNode: service.Address === '' || undefined,
    tagged: unlessEmpty(service.TaggedAddresses ?? {}),
    warningWeight: service.Weights?.Warning,
  };
}
