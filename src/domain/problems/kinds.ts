import { formatAge } from '../../base/text/duration.ts';
import { formatBytes } from '../../base/text/quantities.ts';
import { critical, type KindDescription, notice, warning } from './kind-description.ts';
import { thresholds as t } from './thresholds.ts';

/** An event counts for a minute, so only a repeated one lasts this long. */
const repeated = 90;
const recently = `within ${formatAge(t.recentMs)}`;
const explain = 'see `rollcall explain SERVICE`';
const findCause = `${explain}, what has changed: \`rollcall history SERVICE\`, and what it depends on: \`rollcall map SERVICE\``;
const drain = 'repair the instance, or take its calls away: `rollcall drain SERVICE --id ID`';
const freeMemory = 'remove instances or keys, or raise limits.memoryBytes or the limit of the container';
const tooManyErrors = `at least ${t.errors} calls and ${t.errorPercent} % in a minute`;
const slower = `three times as long, and ${t.slowerByMs} ms longer`;

const cluster = {
  'no-leader': critical(
    5,
    'The responding member knows no leader.',
    'start the silent members, and let them reach the peer ports of each other',
  ),
  'several-clusters': critical(
    0,
    'A restore or recovery has left two clusters.',
    'stop the members of one cluster: see "If both clusters run" in docs/operating/disaster.md',
  ),
  'states-split': critical(
    0,
    'No majority of the members has the same state.',
    'keep all data directories, and see RollcallStatesSplit in docs/operating/alerts.md',
  ),
  'writes-limited': critical(
    0,
    'Too few members have disk space.',
    'free space on the disks of the members, or enlarge them; then it accepts all writes again',
  ),
  'memory-limited': critical(0, 'A voter has used up its memory budget.', freeMemory),
  'limit-near': warning(
    0,
    `The registry's size, or its number of leases, services, settings, locks, drains or policies, is at ${t.limitPercent} % of the limit. Critical at the limit.`,
    'remove what is unused; for stored data, which includes the history, raise storage.stateBytesMax; see docs/operating/limits.md',
  ),
  'leader-changes': warning(
    0,
    `The leader has changed ${t.leaderChanges} times ${recently}.`,
    'see "The leader changes often" in docs/operating/troubleshooting.md',
  ),
  'even-voters': warning(
    300,
    'The number of voters is even.',
    'add a voter (`rollcall serve --join`), or remove one (`rollcall cluster remove`)',
  ),
  'membership-unfinished': warning(
    600,
    'A member has not finished joining or leaving.',
    'see `rollcall cluster status`; start the member, or run `rollcall cluster remove MEMBER`',
  ),
  'not-joined': warning(
    0,
    'A member has not joined since a restore or recovery.',
    'see "Start the other members" in docs/operating/disaster.md',
  ),
  'versions-differ': warning(
    1_800,
    'The members run different versions.',
    'finish the upgrade, one member at a time; see how far it is: `rollcall cluster status --wide`',
  ),
  'configuration-differs': warning(
    60,
    'The members differ in a setting that callers or audits depend on.',
    'give all members the same value in member.yaml, and restart them one at a time',
    'operators',
  ),
};

const members = {
  silent: warning(
    15,
    'A member does not respond to the leader.',
    'check that it runs, and that it and the leader reach the peer ports of each other; if it is lost for good, see docs/operating/membership.md',
  ),
  'peer-unreachable': warning(
    30,
    'A voter cannot reach another one that the leader reaches. The two could not elect a new leader together.',
    'let all members reach the peer ports of each other',
  ),
  'requests-slow': warning(
    60,
    `A consistent read at a member usually takes over ${t.slowReadMs} ms.`,
    'find the busiest callers with `rollcall top`, and check the network between the members',
  ),
  'not-ready': warning(
    30,
    'A member waits for its cluster, or for a repair.',
    'see "A member waits" in docs/operating/troubleshooting.md',
  ),
  fenced: critical(
    0,
    "A member's state differs from the majority's.",
    'see "A member is fenced" in docs/operating/troubleshooting.md',
  ),
  behind: warning(
    10,
    `A member lacks over ${t.lagEntries} committed entries, or its state is over ${formatAge(t.staleMs)} old.`,
    'see whether it catches up: `rollcall top`; if not, its log says why',
  ),
  'member-restarts': warning(
    0,
    `A member has started ${t.restarts} times ${recently}.`,
    'read the last lines of its earlier logs, and check whether it ran out of memory',
  ),
  'member-stalls': warning(
    repeated,
    "A member's event loop stalls for half an election timeout, at least once a minute.",
    'give the member more processor time',
  ),
  overloaded: warning(
    repeated,
    'A member rejects calls or connections at a limit, at least once a minute.',
    'find the busiest callers with `rollcall top`; see docs/operating/limits.md',
  ),
  'internal-errors': warning(
    0,
    `A request or a leader task has failed with an internal error ${recently}.`,
    'find "internal error" in the log of the member, and report it',
  ),
  'disk-nearly-full': warning(
    0,
    `A member has less than ${formatBytes(t.diskFreeBytes)} free.`,
    'free space on the disk of its data directory, or enlarge it',
  ),
  'disk-slow': warning(
    repeated,
    `A write to a member's disk takes over ${t.slowWriteMs} ms, at least once a minute.`,
    'use a faster disk, or move other work off it',
  ),
  'disk-corrupt': warning(
    0,
    `A member has found corrupt data, or was fenced, ${recently}.`,
    'the member repairs its data; check its disk and memory',
  ),
  'memory-nearly-full': warning(10, 'A member uses 85 % of its memory budget.', freeMemory),
  'clock-skew': warning(
    10,
    `A member's clock is over ${formatAge(t.clockSkewMs)} from that of most members.`,
    'synchronize the clocks: the expiry of tokens and certificates depends on them',
  ),
  'backup-failed': warning(
    10,
    "A member's last scheduled backup has failed.",
    'check the free space and permissions of its backup.directory; it retries within 5 minutes',
  ),
  'backup-overdue': warning(
    600,
    "A member's last backup is older than twice its interval.",
    'check whether its backup.directory hangs; meanwhile run `rollcall snapshot save`',
  ),
  'telemetry-lost': warning(
    repeated,
    'A member drops log lines, or its collector rejects spans, at least once a minute.',
    'repair the reader of its log, or the collector at tracing.endpoint',
  ),
};

const security = {
  'certificate-expires': warning(
    0,
    "A member's certificate has under 30 days, and under a quarter of its lifetime, left. Critical once it has expired.",
    'renew it: `rollcall certs renew`, or with your own CA',
  ),
  'ca-expires': warning(
    0,
    'The same holds for a CA that a member trusts.',
    'replace or remove it: see "Replace the authorities" in docs/operating/tls.md',
  ),
  'certificate-unusable': warning(
    15,
    'A member cannot load its renewed certificate files.',
    'correct the files before the member restarts; it still uses the previous ones',
    'operators',
  ),
  'credential-expires': warning(
    0,
    `A token or client certificate that is in use has under 30 days, and under a quarter of its lifetime, left. A token is a notice in its last ${formatAge(t.tokenNoticeMs)}. Critical if it is used after its expiry.`,
    'renew it with `rollcall token renew` or `rollcall certs renew`, and give the new one to every program that uses it; then revoke an old token by its id from `rollcall token list`, since open streams keep it',
    'administrators',
  ),
  'identity-not-renewed': warning(
    0,
    'A program has not renewed its certificate in time. Critical in the last quarter of its lifetime.',
    'remove that cause, such as a full disk, a lack of the permission identify, or of an issuer in `rollcall roots`; then it renews by itself',
  ),
  'issuer-unusable': warning(
    10,
    'The cluster has roots, but a voter has no issuer of the first, or that has under 30 days left.',
    'run `rollcall certs issuers`, and copy issuer.pem to the folder of the certificate of MEMBER',
    'operators',
  ),
  'callers-rejected': warning(
    0,
    'A relay has rejected a caller within a minute, or xDS callers have no client certificate for an enforced rule.',
    'see `rollcall callers SERVICE`; give the caller an identity and allow it, or stop it',
  ),
  'instances-unprotected': warning(
    10,
    'A service in the mode report or enforce has an instance or endpoint without a relay, or an enforced one listens beyond loopback.',
    'start each instance with `rollcall run --relay` for each endpoint, and make its program listen on 127.0.0.1',
  ),
  'rule-restored': warning(
    0,
    'The roots, or a rule for callers, come from before a restore. Programs with files ignore them.',
    'check them, and set them again: `rollcall callers SERVICE --mode MODE`, or `rollcall roots use ROOT`',
  ),
  'calls-denied': warning(
    repeated,
    'A member denies calls of one identity, or without a valid credential, at least once a minute.',
    'give it a valid credential and a role (`rollcall role list`), or stop the program',
    'administrators',
  ),
  'jwt-keys-fail': warning(
    10,
    'A member cannot read the keys of an issuer.',
    'check auth.jwt, and that the member reaches the issuer',
    'operators',
  ),
  'audit-fails': critical(
    0,
    'A member cannot write its audit log.',
    'check the free space and permissions of audit.file',
    'operators',
  ),
  'permissions-off': warning(
    0,
    'A member has TLS, but does not enforce permissions.',
    'create roles, run `rollcall role enforce on`, and set auth.enforce; see docs/operating/access.md',
  ),
  'permissions-volatile': notice(
    0,
    'Permissions are enforced, but a loss of all data would turn them off.',
    'set auth.enforce on each member; see docs/operating/access.md',
    'operators',
  ),
  'plaintext-allowed': notice(
    0,
    'A member has `insecure: true`.',
    'set up TLS, and remove `insecure`; see docs/operating/tls.md',
    'operators',
  ),
  'plaintext-tokens': warning(
    0,
    `An agent or another client has sent a token from another machine without TLS ${recently}.`,
    'use TLS, and renew the tokens; see docs/operating/tls.md',
    'administrators',
  ),
};

const services = {
  'service-down': critical(
    10,
    `A service has no callable instance, and its instances fail, or have crashed or expired within ${formatAge(t.lostServiceMs)}, or calls to it fail.`,
    `${explain}, and what has happened: \`rollcall history SERVICE\``,
  ),
  'service-removed': notice(
    60,
    `The last instance of a service was deregistered ${recently}. It was persistent, or older than ${formatAge(t.longLivedMs)}.`,
    'if that was a mistake, see `rollcall history SERVICE` and `rollcall undo SERVICE --since 15m`',
  ),
  'service-drained': notice(
    60,
    `Over ${t.drainedPercent} % of the instances of a service are drained, or in Consul's maintenance mode. A warning if maintenance leaves none to call.`,
    `${explain}; end the maintenance, or repeat the command of a mistaken drain with --undo`,
  ),
  'mass-expiry': critical(
    10,
    'Over half of the instances of a service, and at least two, have lost their lease.',
    `check that the instances run and reach the members; ${explain}`,
  ),
  'fail-open': warning(
    10,
    'Fail-open keeps missing instances of a service.',
    `check that the instances run and reach the members; ${explain}`,
  ),
  'instances-down': warning(
    10,
    `An instance fails its check or reports that it is down, or it has expired, crashed under \`rollcall run\` or been removed for its check ${recently}, and no new instance has replaced it. Critical if that affects over half of the service. Beside an older instance that works, a new one has ${formatAge(t.warmUpMs)} to pass its check. A standby may fail its check.`,
    'repair, restart or drain the instances; `rollcall history SERVICE` shows what happened',
  ),
  'instances-flap': warning(
    0,
    `An instance has failed, crashed, expired or been replaced ${t.flaps} times within ${formatAge(t.flapsWithinMs)}, without a drain; also under new ids. Or one id was as often deregistered within ${formatAge(t.shortLivedMs)} of its start, without retiring. Or a process at another address has taken the id of a live session.`,
    'see `rollcall history SERVICE --id ID`; repair the instance or its check, and give each process its own id',
  ),
  'instances-stuck': warning(
    0,
    `An instance has been starting for ${formatAge(t.stuckMs)}. A notice if it has been stopping as long, or in Consul's maintenance mode for ${formatAge(t.drainMs)}.`,
    'read its log, and restart or deregister it, or end its maintenance',
  ),
  'settings-rejected': warning(
    0,
    'A program under `rollcall run` did not start with its present settings, and runs with the former ones.',
    'read its log, and correct the setting: `rollcall config list`, `rollcall config rollback`',
  ),
  'lookups-fail': warning(
    repeated,
    'DNS has no instance for a service that has had some, or none with the tag, at least once a minute.',
    `${explain}; if the service or tag is retired, correct that caller`,
  ),
  'instance-omitted': warning(
    0,
    'DNS or xDS has left out a callable instance within a minute.',
    'see "Host names" in docs/guides/dns.md, or "TLS between services" in docs/guides/xds.md',
  ),
  'checks-stopped': warning(
    30,
    'A member cannot look up the host name of an instance, or may not check its address. The check does not run, so the status of the instance proves nothing.',
    "repair the name servers of that member's machine, or register an address that members may check; see `rollcall explain SERVICE`",
  ),
  'checks-warn': notice(
    60,
    "A check that was registered through Consul's API has the status `warning`. A warning if that affects all instances.",
    'read its output at /v1/health/state/warning, and repair the instance',
  ),
  'check-limited': notice(
    0,
    'Members do not honour a part of a Consul check.',
    'change the check, or run an agent on its machine; see docs/guides/consul.md',
  ),
};

const calls = {
  'calls-fail': warning(
    10,
    `A service fails ${tooManyErrors}, or callers abandon ${t.unusualPercent} percentage points more of its calls than usual; or that holds for one version or caller that stands out. Critical if callers lose ${t.criticalPercent} % of the service's calls, after their retries; with fewer errors, that must last ${t.quietMinutes} minutes.`,
    `${findCause}; try a call: \`rollcall trace SERVICE\``,
  ),
  'calls-rejected': warning(
    10,
    `A service denies or throttles ${t.unusualPercent} percentage points more calls than usual, or nearly all; critical if that costs ${t.criticalPercent} % of its calls. Or its other client errors rise from nearly none by ${t.criticalPercent} points; critical at ${t.risenPercent}. Or a version rejects ${t.rejectedPercent} points more than the others.`,
    `check the credentials, limits and paths of its callers; ${findCause}`,
  ),
  'calls-slow': warning(
    20,
    `${t.slowPercent} percentage points more calls than usual, or than in the other versions, take ${slower}. A new instance has a minute to warm up. A service that usually takes over ${formatAge(t.slowMs)} is a notice.`,
    findCause,
  ),
  'instances-fail-calls': warning(
    10,
    'Instances stand out by their failed or abandoned calls. It has the severity of the symptom that it explains.',
    drain,
  ),
  'instances-reject-calls': warning(
    10,
    `Instances reject ${t.rejectedPercent} percentage points more calls than their peers, or explain the rejections of their service. If callers use consistent hashing, they must reject nearly all.`,
    drain,
  ),
  'instances-slow': warning(
    20,
    `At some instances, ${t.slowPercent} percentage points more calls take ${slower}, than at their peers.`,
    drain,
  ),
  'instances-busy': warning(
    repeated,
    `An instance gets ${t.busyCalls} calls in a minute, and ${t.busyFactor} times as many for its weight as its called peers.`,
    `add instances to its zone, or check the keys and filters of its callers; ${explain}`,
  ),
  'instances-idle': warning(
    30,
    `An instance completes no call in a minute, while those with its version, zone, weight and tags complete ${t.peerCalls} or more each, evenly. A notice if that affects half of them, or callers have a filter or a limit. Or its whole version completes none, although its route or weight gives it ${t.dueCalls} or more from callers without a filter.`,
    'check whether it hangs or accepts no connection, and restart or drain it; if callers leave it out on purpose, give it a tag of its own',
  ),
  'instances-still-called': warning(
    repeated,
    `An instance that is drained or no longer registered still fails ${tooManyErrors}.`,
    'find its callers with `rollcall map SERVICE`, and restart those that do not follow changes',
  ),
  'callers-stale': warning(
    30,
    `A connected library, gateway or watcher has not acknowledged the instances of a service for ${formatAge(t.unacknowledgedMs)}.`,
    'read the log of that program, and repair or restart it',
  ),
  'figures-limited': notice(
    0,
    'The members have reached a limit of their call figures.',
    'instances that fail or are slow are kept first; see docs/operating/limits.md',
  ),
  'xds-rejected': warning(
    0,
    `An xDS client has rejected a response ${recently}.`,
    'the client keeps its old instances; see docs/guides/xds.md',
    'operators',
  ),
  'dns-dropped': warning(
    repeated,
    'A member drops DNS queries, at least once a minute.',
    'add the network to dns.networks, or raise dns.queriesPerSecondMax',
    'operators',
  ),
};

const unfinished = {
  'route-unserved': warning(
    30,
    'A route gives calls to a version without a callable instance, other than that of a rollout.',
    'start that version, or change the route: `rollcall route SERVICE`',
  ),
  'route-outdated': warning(
    30,
    'Outside a rollout, a route leaves no share for most callable instances, since it does not name their version.',
    'stop them if their version is old; otherwise roll it out, or remove the route: `rollcall route SERVICE --remove`',
  ),
  'rollout-rolled-back': warning(
    0,
    `A guard has rolled a version back within ${formatAge(t.rolledBackMs)}, or that version still has instances.`,
    'stop the instances of that version, and repair it; see `rollcall rollout SERVICE`',
  ),
  'rollout-stuck': warning(
    10,
    `A step of a rollout has taken ${formatAge(t.rolloutMs)} more than its time, or its version rejects far more calls than the others. Critical if a guard cannot roll back, because no other version is callable.`,
    'see `rollcall rollout SERVICE`; continue it with `rollcall rollout SERVICE VERSION`, start the former version, or set the route by hand',
  ),
  'route-overdue': warning(
    0,
    'A route has passed its review date.',
    'see `rollcall route SERVICE`; set it again, or remove it',
  ),
  'drain-forgotten': notice(
    0,
    `A drain without an end is older than ${formatAge(t.drainMs)}.`,
    'repeat its command with --undo, or give it an end; see docs/operating/draining.md',
    'operators',
  ),
  'release-forgotten': warning(
    0,
    `The gradual release of a setting has not changed for ${formatAge(t.releaseMs)}.`,
    'complete it with `rollcall config promote`, or cancel it with `rollcall config abort`',
    'key',
  ),
};

const elsewhere = {
  remote: warning(
    15,
    'A member cannot read another cluster, or the token or CA for it expires within 14 days.',
    'this cluster keeps working; see "When something is lost" in docs/operating/several-clusters.md',
    'operators',
  ),
  'fallback-active': warning(10, 'Calls to a service go to another cluster.', explain),
  'sync-stopped': critical(
    30,
    'No process runs a sync.',
    'start `rollcall sync`, or retire it with `rollcall sync remove`',
    'key',
  ),
  'sync-fails': critical(30, 'A sync cannot read or write a registry.', 'see `rollcall sync status`', 'key'),
  'sync-incomplete': notice(60, 'A sync leaves out instances, or has a warning.', 'see `rollcall sync status`', 'key'),
};

/** The chapters of docs/reference/problems.md. */
export const kindGroups: Readonly<Record<string, Readonly<Record<string, KindDescription>>>> = {
  'Services and instances': services,
  Calls: calls,
  'Unfinished work': unfinished,
  'The cluster': cluster,
  Members: members,
  Security: security,
  'Other clusters and registries': elsewhere,
};

/** The names are stable: scripts and alerts match them. */
export const problemKinds = { ...services, ...calls, ...unfinished, ...cluster, ...members, ...security, ...elsewhere };
export type ProblemKind = keyof typeof problemKinds;

/** A newer leader may send kinds that this version lacks. */
export function descriptionOf(name: string): KindDescription {
  return Object.hasOwn(problemKinds, name)
    ? problemKinds[name as ProblemKind]
    : warning(0, '', 'see docs/reference/problems.md of the newest member', 'operators');
}
