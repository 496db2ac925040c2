import type { Reason } from '../../../src/base/errors.ts';

/** Errors that a call of any method may end with. */
export const anyCall: readonly Reason[] = [
  'UNAUTHENTICATED',
  'PERMISSION_DENIED',
  'MALFORMED_MESSAGE',
  'INVALID_FIELD',
  'OVERLOADED',
  'NOT_SERVING',
  'MEMBER_FENCED',
  'DEADLINE',
  'CANCELLED',
  'UNKNOWN_METHOD',
  'INTERNAL',
];

/** The errors of one method, besides those of any call. */
export interface MethodErrors {
  readonly reasons: readonly Reason[];
  /** How they are reported, if not by the status of the call. */
  readonly note?: string;
}

const write: readonly Reason[] = ['NO_LEADER', 'NOT_PROPOSED', 'OUTCOME_UNKNOWN'];
const repeatable: readonly Reason[] = [...write, 'REQUEST_ID_REUSED'];
const read: readonly Reason[] = ['NO_LEADER', 'MEMBER_BEHIND'];
const pagedRead: readonly Reason[] = [...read, 'OUT_OF_HISTORY'];

const administration: readonly Reason[] = ['RIGHTS_CHANGED', ...write];
const change: readonly Reason[] = ['MEMBERSHIP_REFUSED', 'QUORUM_AT_RISK', 'CHANGE_UNDER_WAY', ...write];
const keyChange: readonly Reason[] = ['RIGHTS_CHANGED', ...repeatable];

const repeatedDrain = 'After an error, some instances may be marked and others not. Repeating the call completes it.';

/** By the method's name as in `Registry.Register`. The generator refuses a method that is missing here. */
export const methodErrors: Readonly<Record<string, MethodErrors>> = {
  'Registry.Register': {
    reasons: ['ALREADY_REGISTERED', 'SUPERSEDED', 'UNKNOWN_INSTANCE', 'UNKNOWN_LEASE', ...repeatable],
  },
  'Registry.BatchRegister': {
    reasons: ['ALREADY_REGISTERED', 'SUPERSEDED', 'UNKNOWN_INSTANCE', 'UNKNOWN_LEASE', ...repeatable],
    note: 'If one item is refused, nothing is registered; `BadRequest` names it, as in `items[3].if_absent`.',
  },
  'Registry.Update': { reasons: ['SUPERSEDED', 'CHANGED_MEANWHILE', 'UNKNOWN_INSTANCE', ...repeatable] },
  'Registry.SetStatus': { reasons: ['SUPERSEDED', 'UNKNOWN_INSTANCE', ...repeatable] },
  'Registry.Deregister': { reasons: ['SUPERSEDED', ...repeatable] },
  'Registry.GrantLease': { reasons: repeatable },
  'Registry.RevokeLease': { reasons: repeatable },
  'Registry.KeepAlive': {
    reasons: [],
    note: 'A renewal that no leader confirms does not end the stream: its result is UNAVAILABLE.',
  },
  'Registry.RenewLease': { reasons: ['UNKNOWN_LEASE', 'NO_LEADER'] },
  'Registry.GetLease': { reasons: ['UNKNOWN_LEASE', ...read] },
  'Registry.Session': {
    reasons: ['UNKNOWN_SESSION', 'SESSION_TAKEN', 'SUPERSEDED', ...repeatable],
    note:
      'A refused operation does not end the stream: its result is REFUSED, with SUPERSEDED or UNKNOWN_INSTANCE as ' +
      '`error_reason`. A ping that no leader confirms does not end it either: `renewed` is then false.',
  },
  'Registry.Discover': { reasons: pagedRead },
  'Registry.ListServices': { reasons: pagedRead },
  'Registry.ListNamespaces': { reasons: pagedRead },
  'Registry.ListChanges': { reasons: read },
  'Registry.Watch': {
    reasons: [...read, 'REMOTE_UNAVAILABLE'],
    note:
      'An error of one watch ends only that watch: its ENDED response has `error_reason` and `error_message`. The ' +
      'whole stream ends with an error if a message cannot be read, the member stops, or the client does not read.',
  },
  'Traffic.Resolve': { reasons: [...read, 'REMOTE_UNAVAILABLE'] },
  'Traffic.Explain': { reasons: read },
  'Traffic.Drain': { reasons: ['RIGHTS_CHANGED', 'MEMBER_BEHIND', ...write], note: repeatedDrain },
  'Traffic.Undrain': { reasons: ['RIGHTS_CHANGED', ...write], note: repeatedDrain },
  'Traffic.SetPolicy': { reasons: ['RIGHTS_CHANGED', ...write], note: repeatedDrain },
  'Traffic.ListPolicies': { reasons: read },
  'Traffic.SetRemote': { reasons: administration },
  'Traffic.ListRemotes': { reasons: [] },
  'Traffic.ReportCalls': { reasons: [] },
  'Traffic.GetMap': { reasons: [], note: 'A member that does not answer is no error: it is named.' },
  'Traffic.ListWatchers': { reasons: ['NO_LEADER'], note: 'A member that does not answer is no error: it is named.' },
  'Traffic.ReportHealth': {
    reasons: ['UNKNOWN_INSTANCE', 'SUPERSEDED', 'NO_LEADER'],
  },
  'Config.Get': { reasons: read },
  'Config.List': { reasons: read },
  'Config.Put': { reasons: ['ALREADY_REGISTERED', 'CHANGED_MEANWHILE', ...keyChange] },
  'Config.Delete': { reasons: ['CHANGED_MEANWHILE', ...keyChange] },
  'Config.Txn': { reasons: keyChange, note: 'Comparisons that do not hold are no error: `succeeded` is then false.' },
  'Config.Watch': { reasons: read },
  'Config.History': { reasons: read },
  'Config.Rollback': { reasons: ['CHANGED_MEANWHILE', ...read, ...keyChange.filter((each) => !read.includes(each))] },
  'Locks.Lock': { reasons: ['LOCKED', 'SUPERSEDED', 'UNKNOWN_LEASE', 'RIGHTS_CHANGED', ...write] },
  'Locks.Unlock': { reasons: ['RIGHTS_CHANGED', ...write] },
  'Locks.List': { reasons: read },
  'Access.WhoAmI': { reasons: ['NO_LEADER'] },
  'Access.ListRoles': { reasons: ['NO_LEADER'] },
  'Access.PutRole': { reasons: administration },
  'Access.DeleteRole': { reasons: administration },
  'Access.ListTokens': { reasons: ['NO_LEADER'] },
  'Access.CreateToken': { reasons: ['ALREADY_REGISTERED', ...administration] },
  'Access.RevokeToken': { reasons: administration },
  'Access.SetEnforcement': { reasons: administration },
  'Cluster.Status': { reasons: [], note: 'Works even while the member refuses all other calls.' },
  'Cluster.ListMembers': { reasons: [] },
  'Cluster.AddMember': { reasons: change },
  'Cluster.PromoteMember': { reasons: change },
  'Cluster.RemoveMember': { reasons: change },
  'Cluster.ReplaceMember': { reasons: change },
  'Cluster.TransferLeadership': {
    reasons: ['MEMBERSHIP_REFUSED', 'CHANGE_UNDER_WAY', 'TRANSFER_FAILED', ...write],
  },
  'Cluster.Backup': {
    reasons: ['NO_LEADER', 'RIGHTS_CHANGED'],
    note: 'A stream that ends with an error is no backup. Begin again, with another member if this one refuses.',
  },
};
