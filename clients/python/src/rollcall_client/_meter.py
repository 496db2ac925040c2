"""The counts of calls by version and instance. They have no clock, lock or I/O."""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from math import log2

from . import _limits as limits
from . import _wire as wire
from ._reasons import CLIENT_ERRORS, ERRORS, Reason

# As in the message LatencyBuckets.
_BASE_US = 100
_BUCKETS_PER_DOUBLING = 4
_LAST_BUCKET = 79
_FIRST_OPEN_BUCKET = 52  # As in the message CallDigest.


def bucket_of(us: int) -> int:
    return min(_LAST_BUCKET, int(_BUCKETS_PER_DOUBLING * log2(us / _BASE_US))) if us > _BASE_US else 0


@dataclass(slots=True, eq=False)
class OpenBody:
    """The body of a success that the program reads."""

    version: str
    started: float
    is_closed: Callable[[], bool] | None
    due_bucket: int = _FIRST_OPEN_BUCKET


@dataclass(slots=True)
class Counts:
    calls: int = 0
    errors: int = 0
    client_errors: int = 0
    total_us: int = 0
    slowest_us: int = 0
    buckets: defaultdict[int, int] = field(default_factory=lambda: defaultdict(int))  # Only successful calls.
    reasons: defaultdict[str, int] = field(default_factory=lambda: defaultdict(int))  # By field of CallReasons.
    pauses: Counter[int] = field(default_factory=Counter)
    open_bodies: Counter[int] = field(default_factory=Counter)

    @property
    def mean_us(self) -> float:
        return self.total_us / (self.calls or 1)

    def add(self, other: Counts) -> None:
        self.calls += other.calls
        self.errors += other.errors
        self.client_errors += other.client_errors
        self.total_us += other.total_us
        self.slowest_us = max(self.slowest_us, other.slowest_us)
        for bucket, count in other.buckets.items():
            self.buckets[bucket] += count
        for reason, count in other.reasons.items():
            self.reasons[reason] += count
        self.pauses.update(other.pauses)
        self.open_bodies.update(other.open_bodies)

    def reconcile(self) -> None:
        """Fits in the errors of calls that an earlier report has counted.

        Members reject an error without a call, so each replaces a success, or else adds a call.
        """
        self.calls = max(self.calls, self.errors + self.reasons.get("abandoned", 0))
        self.client_errors = min(self.client_errors, self.calls - self.errors)
        for _ in range(sum(self.buckets.values()) + self.errors - self.calls):
            self.buckets[max(self.buckets, key=self.buckets.__getitem__)] -= 1


def _histogram(buckets: Mapping[int, int]) -> wire.LatencyBuckets | None:
    used = [bucket for bucket, count in buckets.items() if count]
    if not used:
        return None
    counts = [buckets.get(bucket, 0) for bucket in range(min(used), max(used) + 1)]
    return wire.LatencyBuckets(first=min(used), counts=counts)


class Group(dict[str, Counts]):
    """The counts of one digest, by instance id. The empty id has the calls that count only for the digest."""

    def __missing__(self, id: str) -> Counts:
        return self.setdefault(id, Counts())

    def total(self) -> Counts:
        total = Counts()
        for counts in self.values():
            total.add(counts)
        return total


class Meter:
    """The calls of one query since the last report."""

    def __init__(self) -> None:
        self._versions: dict[str, Group] = {}
        self._instances = 0

    def count(self, version: str, id: str, us: int, reason: Reason | None) -> None:
        """`version` and `id` are empty if the call found no instance."""
        counts = self._counts(self._group(version), id)
        counts.calls += 1
        counts.total_us += us
        if us > counts.slowest_us:
            counts.slowest_us = us
        if reason:
            counts.reasons[reason] += 1
        if reason in ERRORS:
            counts.errors += 1
        else:
            counts.client_errors += reason in CLIENT_ERRORS
            counts.buckets[bucket_of(us)] += 1

    def retried(self, version: str, id: str) -> None:
        """Notes that the call of a failed attempt was tried again."""
        self._counts(self._group(version), id).reasons["retried"] += 1

    def fail_late(self, version: str, id: str, us: int) -> None:
        """Turns a call that was counted as a success into an error."""
        group, bucket = self._group(version), bucket_of(us)
        was_left_out = id not in group and group[""].buckets[bucket] > 0
        counts = self._counts(group, "" if was_left_out else id)
        counts.errors += 1
        counts.reasons["server_error"] += 1
        if counts.buckets[bucket]:
            counts.buckets[bucket] -= 1

    def abandon_late(self, version: str, id: str, us: int) -> None:
        """Turns a call that was counted as a success into an abandoned one.

        If it was in an earlier report, another success stands in for it, or else it counts again.
        """
        counts = self._counts(self._group(version), id)
        if counts.calls > counts.errors + counts.client_errors + counts.reasons["abandoned"]:
            counts.reasons["abandoned"] += 1
        else:
            self.count(version, id, us, "abandoned")

    def paused(self, version: str, seconds: float) -> None:
        """Counts the longest pause in the body of a success."""
        self._group(version)[""].pauses[bucket_of(round(seconds * 1e6))] += 1

    def still_open(self, body: OpenBody, now: float) -> bool:
        """Counts a body once in each doubling of its age. Returns whether it can count again."""
        bucket = bucket_of(round((now - body.started) * 1e6))
        if bucket >= body.due_bucket:
            self._group(body.version)[""].open_bodies[bucket] += 1
            body.due_bucket = bucket - bucket % _BUCKETS_PER_DOUBLING + _BUCKETS_PER_DOUBLING
        return body.due_bucket <= _LAST_BUCKET

    def take(self) -> dict[str, Group]:
        """By version. Never empty, so that a service without calls stays on the map."""
        taken, self._versions, self._instances = self._versions, {}, 0
        return taken or {"": Group()}

    def _group(self, version: str) -> Group:
        versions = self._versions
        if version in versions:
            return versions[version]
        return versions.setdefault(version if len(versions) < limits.VERSIONS_MAX else "", Group())

    def _counts(self, group: Group, id: str) -> Counts:
        if id not in group and id:
            if self._instances >= limits.COUNTED_INSTANCES_MAX:
                _limit_instances(self._versions.values())
                self._instances = limits.REPORTED_INSTANCES_MAX
            self._instances += 1
        return group[id]


def report_of(taken: Iterable[tuple[str, str, dict[str, Group]]]) -> wire.ReportCallsRequest:
    """Adds up the namespace, service and counts of each query, within a member's limits."""
    parts = [((space, name, version), part) for space, name, versions in taken for version, part in versions.items()]
    versions_fit = len({key for key, _ in parts}) <= limits.DIGESTS_MAX
    groups: dict[tuple[str, str, str], Group] = {}
    for (namespace, service, version), part in parts:
        group = groups.setdefault((namespace, service, version if versions_fit else ""), Group())
        for id, counts in part.items():
            counts.reconcile()
            group[id].add(counts)
    _limit_instances(groups.values())
    report = wire.ReportCallsRequest()
    for index, ((namespace, service, version), group) in enumerate(groups.items()):
        total = group.total()
        report.digests.add(
            namespace=namespace,
            service=service,
            version=version,
            calls=total.calls,
            errors=total.errors,
            client_errors=total.client_errors,
            total_us=total.total_us,
            slowest_us=total.slowest_us,
            latency=_histogram(total.buckets),
            pauses=_histogram(total.pauses),
            open_bodies=_histogram(total.open_bodies),
            reasons=total.reasons or None,
        )
        for id, each in group.items():
            if id and each.calls:  # A retry may be all that is left of a call in the last report.
                report.instances.add(
                    digest=index,
                    id=id,
                    calls=each.calls,
                    errors=each.errors,
                    client_errors=each.client_errors,
                    latency=_histogram(each.buckets),
                    reasons=each.reasons or None,
                )
    return report


def _limit_instances(groups: Iterable[Group]) -> None:
    """Keeps the instances with the most errors, and then the slowest relative to their group."""
    ranked: list[tuple[tuple[int, float], Group, str]] = []
    for group in groups:
        usual = group.total().mean_us or 1
        ranked += [((each.errors, each.mean_us / usual), group, id) for id, each in group.items() if id]
    ranked.sort(key=lambda each: each[0], reverse=True)
    for _, group, id in ranked[limits.REPORTED_INSTANCES_MAX :]:
        group[""].add(group.pop(id))
