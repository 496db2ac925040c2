// Decides what happens to each object.
import { type AppliedRecord, objectText } from '../../domain/applied.ts';
import type { Comparison } from './comparison.ts';

/** `blocked`: the files declare it, but it stays as it is. `kept`: the files no longer declare it, but it stays. */
export const outcomes = ['created', 'changed', 'removed', 'unchanged', 'blocked', 'kept'] as const;
export type Outcome = (typeof outcomes)[number];

export interface Step extends Comparison {
  readonly outcome: Outcome;
  readonly note: string;
  /** The source's next record: undefined if it stays, and empty if it is removed. */
  readonly digest: string | undefined;
  /** The record while the change is in flight. A killed run leaves it, so it fits the content before and after. */
  readonly interimDigest: string | undefined;
  /** A dropped object is kept, although it still belongs to the source. */
  readonly isDrift: boolean;
  /** It is another identity's, and beyond the caller's reach. Another team must not be able to fail the caller's runs. */
  readonly isForbidden: boolean;
}

export interface Ownership {
  /** Undefined: the run has none. */
  readonly source: string | undefined;
  /** By `objectText`: the records of this source, and of the others. */
  readonly own: ReadonlyMap<string, AppliedRecord>;
  readonly others: ReadonlyMap<string, readonly AppliedRecord[]>;
  /** Those in which the files declare objects. */
  readonly namespaces: ReadonlySet<string>;
  /** Undefined: the caller only reads, so it previews the run of the identity that applied each object. */
  readonly identity: string | undefined;
  /** By `objectText`: dropped objects that another identity has recorded, and that the caller may not change. */
  readonly forbidden: ReadonlySet<string>;
  readonly force: boolean;
}

type Decision = Pick<Step, 'outcome'> & Partial<Pick<Step, 'note' | 'digest' | 'isDrift' | 'isForbidden'>>;

const partialNote = (kind: Comparison['kind']): string =>
  `you may not see ${kind === 'setting' ? 'its secret value' : 'the headers of its checks'}, so the real run may differ`;

export function isChange({ outcome }: Pick<Step, 'outcome'>): boolean {
  return outcome === 'created' || outcome === 'changed' || outcome === 'removed';
}

export function stepOf(comparison: Comparison, ownership: Ownership): Step {
  const { isPartial, kind, place, present } = comparison;
  const record = ownership.own.get(objectText(comparison));
  const others = ownership.others.get(objectText(comparison)) ?? [];
  const decision = (place === undefined ? ofDropped : ofDeclared)(comparison, record, others, ownership);
  const { digest, isDrift = false, isForbidden = false, note = '', outcome } = decision;
  const isKnown = present !== undefined && hasApplied(record, comparison);
  const interim = isChange(decision) ? digest && (isKnown ? `${digest} ${present.digest}` : digest) : digest;
  const isNew = kind !== 'enforcement' && digest !== (record?.digest ?? '');
  return {
    outcome,
    note: isPartial && outcome !== 'unchanged' ? [note, partialNote(kind)].filter(Boolean).join('; ') : note,
    isDrift,
    isForbidden,
    digest: isNew ? digest : undefined,
    // The record of a removal stays until the object is gone.
    interimDigest: isNew && outcome !== 'removed' ? interim : undefined,
    ...comparison,
  };
}

/** What becomes of a change that a member rejects, because it would make calls fail. */
export function rejectedStep(step: Step, risk: string): Step {
  const note = `${risk}${step.kind === 'callers' ? ', or accept the risk with --force' : ''}`;
  return {
    ...step,
    outcome: step.place ? 'blocked' : 'kept',
    note,
    digest: undefined,
    interimDigest: undefined,
    isDrift: !step.place,
  };
}

/** Whether the present content is the one of the record. */
function hasApplied(record: AppliedRecord | undefined, { isPartial, present }: Comparison): boolean {
  if (record === undefined || present === undefined) return false;
  return isPartial === true || record.digest.split(' ').includes(present.digest);
}

function ofDeclared(
  comparison: Comparison,
  record: AppliedRecord | undefined,
  others: readonly AppliedRecord[],
  { force, source }: Ownership,
): Decision {
  const { isEqual, isPartial, obstacle, present, wanted } = comparison;
  const digest = wanted?.digest ?? '';
  // Only the record shows that the files have dropped a hidden header.
  const mayDiffer = isPartial && record !== undefined && record.digest !== digest;
  if (isEqual && !mayDiffer) return { outcome: 'unchanged', digest };
  if (obstacle !== undefined && (obstacle.isFinal || !force)) return { outcome: 'blocked', note: obstacle.text };
  if (present === undefined) return { outcome: 'created', digest };
  const outcome = wanted === undefined ? 'removed' : 'changed';
  const rival = others.find((each) => hasApplied(each, comparison));
  if (rival !== undefined) {
    const owner = `the source ${rival.source} has applied its present content`;
    // Without a source, this is a change by hand.
    if (force || source === undefined) return { outcome, note: `${owner}; change it there too`, digest };
    return { outcome: 'blocked', note: `${owner}; prune it there, or overwrite it with --force` };
  }
  const note = record === undefined || hasApplied(record, comparison) ? '' : 'it had changed since the last apply';
  return { outcome, note, digest };
}

function ofDropped(
  comparison: Comparison,
  record: AppliedRecord | undefined,
  [other]: readonly AppliedRecord[],
  { forbidden, force, identity, namespaces }: Ownership,
): Decision {
  const { kind, namespace, obstacle, present } = comparison;
  const author = record?.identity;
  const isForbidden = forbidden.has(objectText(comparison));
  if (present === undefined) return isForbidden ? { outcome: 'unchanged' } : { outcome: 'unchanged', digest: '' };
  if (isForbidden) {
    return { outcome: 'kept', note: `${author} has applied it, and you may not change it`, isDrift: true, isForbidden };
  }
  // Two teams may have chosen the same name for their sources. And a rule for callers may since have put a TLS policy
  // beyond the reach of the record's author.
  const isForAuthor = !force && author !== identity && (kind === 'secure' || !namespaces.has(namespace));
  if (isForAuthor && identity !== undefined) {
    const next = 'if the source is not yours, choose another name; otherwise remove it with --force';
    return { outcome: 'kept', note: `${author} has applied it, and can prune it; ${next}`, isDrift: true };
  }
  if (other !== undefined)
    return { outcome: 'kept', note: `the source ${other.source} has applied it too`, digest: '' };
  if (obstacle !== undefined && (obstacle.isFinal || !force))
    return {
      outcome: 'kept',
      note: obstacle.text,
      digest: obstacle.isForeign ? '' : undefined,
      isDrift: !obstacle.isForeign,
    };
  if (!force && !hasApplied(record, comparison))
    return { outcome: 'kept', note: 'it has changed since the last apply; remove it with --force', isDrift: true };
  return { outcome: 'removed', note: isForAuthor ? `if ${author} applies these files` : '', digest: '' };
}
