import type { CoreState } from './core-state.ts';
import { canStartReadRound, forwardReads, startReadRound } from './reads.ts';
import { hasAppendsToSend, sendAppends } from './replication.ts';
import { shouldSendTimeoutNow, sendTimeoutNow } from './transfer.ts';
import type { Persist, Ready, SoftState } from './types.ts';

/** Whether takeReady would hand out anything. Changes nothing. */
export function isReady(core: CoreState, handedSoftState: SoftState | undefined): boolean {
  return (
    core.hasMessages ||
    hasSomethingToPersist(core) ||
    mayApply(core) ||
    core.confirmedReads.length > 0 ||
    core.abortedReads.length > 0 ||
    core.snapshotsWanted.length > 0 ||
    core.transfersEnded.length > 0 ||
    core.memberships.inForce !== core.handedMembership ||
    core.memberships.at(core.log.commit) !== core.handedCommittedMembership ||
    (core.forwards.hasQueued && core.leader !== '') ||
    canStartReadRound(core) ||
    hasAppendsToSend(core) ||
    shouldSendTimeoutNow(core) ||
    softStateChanged(core, handedSoftState)
  );
}

export function takeReady(core: CoreState, handedSoftState: SoftState | undefined): Ready {
  // These produce messages, so they come first. Everything since the last call is batched.
  startReadRound(core);
  sendAppends(core);
  sendTimeoutNow(core);
  forwardReads(core);
  const membership = core.memberships.inForce;
  const committedMembership = core.memberships.at(core.log.commit);
  // Always set every field: assembling the object from parts would cost more than the rest of the turn.
  const ready: Ready = {
    softState: softStateChanged(core, handedSoftState) ? softStateOf(core) : undefined,
    membership: membership === core.handedMembership ? undefined : membership,
    committedMembership: committedMembership === core.handedCommittedMembership ? undefined : committedMembership,
    persist: takePersist(core),
    messages: core.takeMessages(),
    committed: mayApply(core) ? core.log.takeCommitted(core.config.applyBytesMax) : [],
    confirmedReads: core.confirmedReads,
    abortedReads: core.abortedReads,
    snapshotsWanted: core.snapshotsWanted,
    entriesWanted: core.entriesWanted,
    transfersEnded: core.transfersEnded,
  };
  core.handedMembership = membership;
  core.handedCommittedMembership = committedMembership;
  core.confirmedReads = [];
  core.abortedReads = [];
  core.snapshotsWanted = [];
  core.entriesWanted = [];
  core.transfersEnded = [];
  return ready;
}

function softStateOf(core: CoreState): SoftState {
  return { role: core.role, term: core.term, leader: core.leader, ownTermCommitted: core.ownTermCommitted };
}

function softStateChanged(core: CoreState, handed: SoftState | undefined): boolean {
  return (
    handed === undefined ||
    handed.role !== core.role ||
    handed.term !== core.term ||
    handed.leader !== core.leader ||
    handed.ownTermCommitted !== core.ownTermCommitted
  );
}

/** Entries above a snapshot wait until the host has installed it. */
function mayApply(core: CoreState): boolean {
  return core.log.hasCommitted && core.snapshotToPersist === undefined && !core.durability.snapshotInFlight;
}

function hasSomethingToPersist(core: CoreState): boolean {
  const { durability, log } = core;
  return durability.hardStateUnhanded || core.snapshotToPersist !== undefined || durability.handedIndex < log.lastIndex;
}

function takePersist(core: CoreState): Persist | undefined {
  if (!hasSomethingToPersist(core)) return undefined;
  const { durability, log, snapshotToPersist } = core;
  const hardStateChanged = durability.hardStateUnhanded;
  const entries = log.between(durability.handedIndex + 1, log.lastIndex + 1);
  const sequence = durability.handOut(log.lastIndex, snapshotToPersist !== undefined);
  core.snapshotToPersist = undefined;
  return {
    sequence,
    hardState: hardStateChanged ? { term: core.term, vote: core.vote } : undefined,
    snapshot: snapshotToPersist,
    snapshotMembership: snapshotToPersist && core.memberships.at(snapshotToPersist.index),
    entries,
    commit: log.commit,
  };
}
