import type { Registry, ServiceName } from '../../../core/state-machine/interfaces.ts';
import type { ChangeEvent } from '../../../core/state-machine/types.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import type { ListChangesResponse, ListChangesRequest } from '../types.ts';

/** Once a page has this many bytes, it ends at the next revision boundary. */
const fullPageBytes = apiLimits.pageBytesMax / 2;
/** The rest of `pageBytesMax` is for the header. */
const changesBytesMax = apiLimits.pageBytesMax - 4 * 1024;
/** Overhead per change: numbers and length prefixes. */
const changeHeadBytesMax = 96;

/**
 * If one revision spans several pages, `next_before_revision` is the revision plus this unit times the number of its
 * changes already returned. Clients treat it as opaque, and no cluster ever makes this many revisions. Those of a
 * restored cluster begin near 2^51, so only a smaller unit keeps the sum exact.
 */
const placeUnitOf = ({ restored }: Registry): number => (restored === undefined ? 2 ** 43 : 2 ** 41);

/** The last changes of a service or namespace, the latest first. Examines a bounded number of changes. */
export function readChanges(
  state: Registry,
  { namespace, service, id, beforeRevision, pageSize }: ListChangesRequest,
  isVisible: (name: ServiceName) => boolean,
): Pick<ListChangesResponse, 'changes' | 'nextBeforeRevision'> {
  const countMax = pageSize === 0 ? apiLimits.listPageSizeMax : pageSize;
  const start = startOf(state, beforeRevision === 0 ? state.position.revision + 1 : beforeRevision);
  const changes: ChangeEvent[] = [];
  let bytes = 0;
  let looked = 0;
  let revision = 0;
  /** Changes of this revision that were examined, on this page and those before. */
  let place = 0;
  /** The number of changes from complete revisions, and the last complete revision. */
  let whole = { count: 0, revision: 0 };
  for (const event of state.latestChanges(namespace, service, start.before)) {
    if (event.revision !== revision) {
      const isFull = changes.length >= countMax || bytes >= fullPageBytes || looked >= apiLimits.discoverScanViewsMax;
      if (isFull) return { changes, nextBeforeRevision: revision };
      whole = { count: changes.length, revision };
      ({ revision } = event);
      place = 0;
    }
    place += 1;
    if (revision === start.before - 1 && place <= start.place) continue;
    looked += 1;
    if ((id !== '' && event.name.id !== id) || !isVisible(event.name)) continue;
    bytes += bytesOf(event);
    if (bytes > changesBytesMax) {
      if (whole.count > 0) return { changes: changes.slice(0, whole.count), nextBeforeRevision: whole.revision };
      return { changes, nextBeforeRevision: (place - 1) * placeUnitOf(state) + revision };
    }
    changes.push(event);
  }
  return { changes, nextBeforeRevision: 0 };
}

/** Decodes the cursor: read the revisions below `before`, and skip `place` changes of the newest one. */
function startOf(state: Registry, beforeRevision: number): { readonly before: number; readonly place: number } {
  const [first, unit] = [state.restored?.revision ?? 0, placeUnitOf(state)];
  const place = Math.floor((beforeRevision - first) / unit);
  const revision = beforeRevision - place * unit;
  return place < 1 || revision === first ? { before: beforeRevision, place: 0 } : { before: revision + 1, place };
}

/** An upper bound on a change's size in a response. */
function bytesOf(event: ChangeEvent): number {
  const { by, name } = event;
  const reason = event.kind === 'put' ? by?.reason : event.reason;
  const texts = [name.namespace, name.service, name.id, by?.actor, by?.origin, reason];
  const viewBytes = event.kind === 'put' ? event.view.length : event.before.length;
  return texts.reduce((sum, text = '') => sum + Buffer.byteLength(text), changeHeadBytesMax + viewBytes);
}
