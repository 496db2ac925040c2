import { printable } from '../../base/text/printable.ts';
import type { Instance, RemovalCause, WatchEvent } from '../../client/types.ts';
import { stateText } from '../../format/callable-text.ts';
import type { Column } from './output.ts';
import { formatEndpoint } from '../values.ts';

export const instanceColumns: readonly Column<Instance>[] = [
  { title: 'ID', cell: ({ id }) => id },
  { title: 'ENDPOINTS', cell: ({ endpoints }) => endpoints.map(formatEndpoint).join(',') },
  { title: 'STATUS', cell: stateText },
  { title: 'VERSION', cell: ({ version }) => version },
  { title: 'WEIGHT', cell: ({ weight }) => String(weight), wide: true },
  { title: 'REGION/ZONE', cell: placeOf },
  { title: 'TAGS', cell: ({ tags }) => tags.join(','), wide: true },
  { title: 'LEASE ID', cell: ({ leaseId }) => (leaseId === 0 ? 'persistent' : String(leaseId)), wide: true },
  { title: 'INCARNATION', cell: ({ incarnation }) => String(incarnation), wide: true },
];

/** `eu-1/eu-1a`. A missing part is `-`, so that the other is not mistaken for it. */
function placeOf({ region, zone }: Instance): string {
  return region === '' && zone === '' ? '' : `${region || '-'}/${zone || '-'}`;
}

const causes: Readonly<Record<RemovalCause, string>> = {
  deregistered: 'deregistered',
  'lease-expired': 'its lease expired',
  'lease-revoked': 'its lease was revoked',
  unspecified: 'gone',
  unrecognised: 'gone, for a reason that this version does not know',
};

export function causeText(cause: RemovalCause): string {
  return causes[cause];
}

/** One change as a line: `+` registered, `~` changed, `-` gone or no longer matched. */
export function eventLine(event: WatchEvent): string {
  if (event.kind === 'put') {
    const { instance, revision } = event;
    const sign = instance.incarnation === revision ? '+' : '~';
    return printable(`${sign} ${instanceText(instance)}  (revision ${revision})`);
  }
  const { key, revision } = event;
  if (event.kind === 'leaves') {
    return printable(`- ${key.service}/${key.id}  no longer matches  (revision ${revision})`);
  }
  const { cause, reason } = event;
  const why = reason === '' ? causes[cause] : `${causes[cause]}: ${reason}`;
  return printable(`- ${key.service}/${key.id}  ${why}  (revision ${revision})`);
}

/** One instance of a snapshot. */
export function instanceLine(instance: Instance): string {
  return printable(`  ${instanceText(instance)}`);
}

function instanceText(instance: Instance): string {
  const { endpoints, id, service } = instance;
  const state = stateText(instance);
  return [`${service}/${id}`, ...endpoints.map(formatEndpoint), ...(state === 'up' ? [] : [state])].join('  ');
}
