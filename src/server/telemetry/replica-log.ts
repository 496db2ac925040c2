import type { ReplicaEvent } from '../../core/replica/events.ts';

type Level = 'debug' | 'info' | 'warn' | 'error';

/** One line of the log: level, text, and facts as fields. */
export interface LogLine {
  readonly level: Level;
  readonly message: string;
  readonly fields: Readonly<Record<string, string | number | boolean>>;
}

/** @param facts Defaults to the event's fields. */
type LogTemplate = readonly [level: Level, message: string, facts?: object];
type EventOf<Kind> = Extract<ReplicaEvent, { readonly kind: Kind }>;

const templates: {
  readonly [Kind in ReplicaEvent['kind']]: LogTemplate | ((event: EventOf<Kind>, slowMs: number) => LogTemplate);
} = {
  forming: ({ waitingFor }) => ['info', `forming a cluster, waits for ${waitingFor}`, {}],
  recovered: ({ torn }) =>
    torn === ''
      ? ['info', 'read the data directory']
      : ['warn', 'read the data directory; a torn last write, never acknowledged, was discarded'],
  role: ({ leader, role }) => ['info', leader === '' ? `${role}, no leader known` : `${role} in the term`],
  leading: ['info', 'leader is ready: applied an entry of its own term'],
  membership: ({ voters }) =>
    voters.split(' ').length % 2 === 1
      ? ['info', 'the members of the cluster have changed']
      : ['warn', 'the members have changed: an even number of voters tolerates no more failures than one fewer'],
  'feature-level': ({ level }) => [
    'info',
    'all members support this feature level: it is now active, and older versions are rejected',
    // `level` is reserved for the log severity.
    { featureLevel: level },
  ],
  transferred: ({ outcome }) => ['info', outcome === 'transferred' ? 'handed leadership over' : 'kept leadership'],
  suspected: ['warn', 'the leader is gone: its streams have ended and its port refuses connections'],
  stalled: ['warn', 'the event loop stood still for over half an election timeout'],
  connected: ['info', 'connected to a peer'],
  unreachable: ({ reason }) => {
    // Rejections by starting and stopping members are normal, and get no warning.
    if (reason.startsWith('not-ready:')) return ['info', 'a peer is not ready yet'];
    return reason.startsWith('stopping:') ? ['info', 'a peer is stopping'] : ['warn', 'cannot reach a peer'];
  },
  expired: ['info', 'leases were not renewed in time; proposing their expiry'],
  flushed: ({ ms }, slowMs) => (ms > slowMs ? ['warn', 'a slow flush'] : ['debug', 'flushed']),
  compacted: ['info', 'dropped a log prefix that is covered by the flushed state'],
  'hashes-compared': ['debug', 'compared state hashes'],
  'disk-nearly-full': ['warn', 'the disk is nearly full: free space there, or enlarge it'],
  'disk-has-room': ['info', 'the disk has enough free space again'],
  'writes-limited': ({ members }) => [
    'error',
    'rejecting writes that need disk space: too few members have enough',
    { full: members.join(', ') },
  ],
  'writes-unlimited': ['info', 'accepting all writes again'],
  'memory-nearly-full': ['warn', 'the memory budget is nearly used up: remove data, or raise the budget'],
  'memory-recovered': ['info', 'there is enough free memory again'],
  'memory-limited': ({ members }) => [
    'error',
    'rejecting writes that add data: the memory budget is used up',
    { full: members.join(', ') },
  ],
  'memory-unlimited': ['info', 'no longer rejecting writes for lack of memory'],
  'log-unreadable': ['error', 'cannot read old log entries, so the peer gets a snapshot: check the disk'],
  'forward-failed': ['error', 'a message for a peer could not be encoded, and was dropped'],
  'malformed-forward': ['warn', 'a peer forwarded a malformed message'],

  // Cluster membership.
  formed: ['info', 'the cluster is formed'],
  joined: ['info', 'joined the cluster'],
  rejoins: ({ lost, memberId }) => [
    'warn',
    `member ${lost} has lost its data directory: it joins its cluster again as ${memberId}`,
    {},
  ],
  'two-clusters': ['error', 'two clusters run after a restore or recovery: stop all members of one of them'],
  'place-refused': ({ former, problem }) => ['info', `does not have the vote of ${former} yet: ${problem}`, {}],
  removed: ['warn', 'this member was removed from the cluster for good; exiting'],

  // Log and state: corruption, divergence, repair and snapshots.
  'record-mended': ['warn', 'repaired a corrupt record on disk: check the disk for errors'],
  'log-damaged': ['warn', 'the log is corrupt: the member does not vote until the others have repaired it'],
  'state-lost': ['warn', 'the stored state cannot be used: the member serves nothing until it is rebuilt'],
  'state-restored': ['info', 'recovered the lost data; serving again'],
  'startup-cache-skipped': ['info', 'wrote no startup cache: the next start takes longer'],
  'snapshot-sent': ({ base: { index }, ms, peer }) => ['info', 'sent a snapshot', { peer, index, ms: Math.round(ms) }],
  'snapshot-failed': ['warn', 'a snapshot could not be sent; retrying'],
  'snapshot-receiving': ({ base: { index }, from }) => ['info', 'receiving a snapshot', { from, index }],
  'snapshot-installed': ['info', 'installed a snapshot'],
  fenced: ['error', 'this state differs from the majority: the member fences itself and serves nothing'],
  'hash-split': ['error', 'no majority of members agrees on the state: writes are stopped'],

  // `storage.skipEntries`.
  'skip-asked': ['info', 'checking whether another member has applied the entry to be skipped'],
  'skip-refused': ['warn', 'skips nothing: another member has applied the entry, so this one takes its state'],
  'skip-void': ({ entry, problem }) => [
    'warn',
    `storage.skipEntries names an entry that is not skipped: ${problem}`,
    { entry },
  ],
  'skip-over': ['info', 'the state on disk is past this entry: remove it from storage.skipEntries'],
  'entry-skipped': ['warn', 'skipped an entry of the log: none of its commands has taken effect'],
  'command-skipped': ['warn', 'skipped a command: if it is still needed, repeat it in another form'],
};

/** The log line of an event of the replica. @param slowMs Longer operations get a warning. */
export function logLineOf(event: ReplicaEvent, slowMs: number): LogLine {
  const { kind, ...facts } = event;
  const template = templates[kind] as LogTemplate | ((event: ReplicaEvent, slowMs: number) => LogTemplate);
  const [level, message, shown = facts] = typeof template === 'function' ? template(event, slowMs) : template;
  const fields: Record<string, string | number | boolean> = {};
  for (const [name, value] of Object.entries(shown)) {
    if (typeof value === 'number') fields[name] = Number.isInteger(value) ? value : Math.round(value * 10) / 10;
    else if (typeof value === 'string' || typeof value === 'boolean') fields[name] = value;
  }
  return { level, message, fields };
}
