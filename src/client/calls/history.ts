import { rollcall } from '../../gen/rollcall.js';
import type { Change, History, HistoryOptions } from '../admin/access-types.ts';
import { checkArguments } from '../arguments.ts';
import { causeOf, defaultNamespace, fromHeader, fromKey, fromView, toConsistency } from '../convert.ts';
import { withWholeNumbers } from '../input-checks.ts';
import { fieldsOf, type SendOrder } from './answers.ts';

/** In the order of the enum rollcall.v1.ChangeKind, starting at 1. */
const kinds: readonly Change['kind'][] = ['registered', 'updated', 'removed'];

/** The last changes of a service, with who made each, from where and why. */
export async function readHistory(send: SendOrder, options: HistoryOptions): Promise<History> {
  checkArguments.history('', options);
  const {
    beforeRevision = 0,
    id = '',
    limit = 0,
    minRevision = 0,
    namespace = defaultNamespace,
    service = '',
    timeline = false,
  } = options;
  const consistency = toConsistency(options.consistency);
  const request = { namespace, service, id, consistency, minRevision, pageSize: limit, beforeRevision, timeline };
  const response = await send('listChanges', withWholeNumbers(request), { write: false, signal: options.signal });
  const { changes, compactedRevision, header, nextBeforeRevision, oldestTimeMs } = response;
  return {
    header: fromHeader(header),
    changes: changes.map(fromChange),
    ...(timeline && {
      serviceChanges: response.serviceChanges.map((each) => fieldsOf(rollcall.v1.ServiceChange, each)),
    }),
    nextBeforeRevision,
    compactedRevision,
    oldestTimeMs,
  };
}

function fromChange(change: rollcall.v1.Change.$Properties): Change {
  return {
    ...fieldsOf(rollcall.v1.Change, change),
    kind: kinds[(change.kind ?? 0) - 1] ?? 'unrecognised',
    key: fromKey(change.key),
    instance: change.instance ? fromView(change.instance) : undefined,
    removedInstance: change.removedInstance ? fromView(change.removedInstance) : undefined,
    cause: causeOf(change.cause),
  };
}
