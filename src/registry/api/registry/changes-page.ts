import type { Registry, ServiceName } from '../../../core/state-machine/interfaces.ts';
import type { ChangeEvent } from '../../../core/state-machine/types.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import type { ServiceChange } from '../../../gen/responses.ts';
import type { ListChangesResponse, ListChangesRequest } from '../types.ts';
import { aspectOf, serviceChanges } from './service-changes.ts';

type Entry = ChangeEvent | ServiceChange;

/** Once a page has this many bytes, it ends at the next revision boundary. */
const fullPageBytes = apiLimits.pageBytesMax / 2;
/** The rest of `pageBytesMax` is for the header. */
const changesBytesMax = apiLimits.pageBytesMax - 4 * 1024;
/** Overhead per change: numbers and length prefixes. */
const changeHeadBytesMax = 104;

/**
 * If one revision spans several pages, `next_before_revision` is the revision plus this unit times the number of its
 * changes already returned. Clients treat it as opaque, and no cluster ever makes this many revisions. Those of a
 * restored cluster begin near 2^51, so only a smaller unit keeps the sum exact.
 */
const placeUnitOf = ({ restored }: Registry): number => (restored === undefined ? 2 ** 43 : 2 ** 41);

/**
 * The last changes of a service or namespace, the latest first. Examines a bounded number of changes.
 *
 * @param mayRead Gets `namespace/key`.
 */
export function readChanges(
  state: Registry,
  request: ListChangesRequest,
  isVisible: (name: ServiceName) => boolean,
  mayRead: (key: string) => boolean = () => false,
): Pick<ListChangesResponse, 'changes' | 'nextBeforeRevision' | 'serviceChanges'> {
  const { id, service, timeline = false } = request;
  const isTimeline = timeline && id === '';
  const { changes, nextBeforeRevision } = pageOf(state, request, isTimeline, (each) => {
    if (isOfInstance(each))
      return (id === '' || each.name.id === id) && isVisible(each.name) && !(isTimeline && aspectOf(each) === 'route');
    return each.key === '' ? service !== '' || isVisible(each) : mayRead(`${each.namespace}/${each.key}`);
  });
  return {
    changes: changes.filter(isOfInstance),
    serviceChanges: changes.flatMap((each) => (isOfInstance(each) ? [] : each)),
    nextBeforeRevision,
  };
}

function isOfInstance(entry: Entry): entry is ChangeEvent {
  return 'name' in entry;
}

/** Both are ordered by revision, the latest first. */
function* merged(events: Iterable<ChangeEvent>, others: readonly ServiceChange[]): Generator<Entry> {
  const left = others.toReversed();
  for (const event of events) {
    yield* left.splice(left.findLastIndex(({ revision }) => revision <= event.revision) + 1).toReversed();
    yield event;
  }
  yield* left.toReversed();
}

function pageOf(
  state: Registry,
  request: ListChangesRequest,
  isTimeline: boolean,
  isWanted: (entry: Entry) => boolean,
): { readonly changes: Entry[]; readonly nextBeforeRevision: number } {
  const { namespace, service, beforeRevision, pageSize } = request;
  const countMax = pageSize === 0 ? apiLimits.listPageSizeMax : pageSize;
  const start = startOf(state, beforeRevision === 0 ? state.position.revision + 1 : beforeRevision);
  const others = isTimeline ? serviceChanges(state, request).filter((each) => each.revision < start.before) : [];
  const changes: Entry[] = [];
  let bytes = 0;
  let looked = 0;
  let revision = 0;
  /** Changes of this revision that were examined, on this page and those before. */
  let place = 0;
  /** The number of changes from complete revisions, and the last complete revision. */
  let whole = { count: 0, revision: 0 };
  for (const event of merged(state.latestChanges(namespace, service, start.before), others)) {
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
    if (!isWanted(event)) continue;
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
function bytesOf(event: Entry): number {
  if (!isOfInstance(event)) return changeHeadBytesMax + Buffer.byteLength(Object.values(event).join(''));
  const { by, name } = event;
  const reason = event.kind === 'put' ? by?.reason : event.reason;
  const texts = [name.namespace, name.service, name.id, by?.actor, by?.origin, reason];
  const viewBytes = event.kind === 'put' ? event.view.length : event.before.length;
  return texts.reduce((sum, text = '') => sum + Buffer.byteLength(text), changeHeadBytesMax + viewBytes);
}
