"""The state of one followed service, which the program's threads share with the background thread."""

from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import replace

from . import _limits as limits
from ._answer import Answer
from ._balancer import Balancer, Outcome, Server, Target
from ._clock import monotonic
from ._config import Config, Query
from ._cost import Waiting
from ._errors import NoInstanceError
from ._identity import CallTls
from ._meter import Group, Meter, OpenBody
from ._reasons import Reason, causes, reason_of_error, reason_of_status
from ._rules import rule_of
from ._spans import start_span
from ._threads import mutex


class Feed:
    def __init__(self, service: str, query: Query, config: Config) -> None:
        self.service = service
        self.query = query
        self.answer: Answer | None = None
        self.used = monotonic()
        self._identity = config.identity
        self._mutex = mutex()
        self._pauses: deque[tuple[str, float]] = deque(maxlen=limits.PAUSES_MAX)
        self._open_bodies: set[OpenBody] = set()
        self._balancer = Balancer(
            selects_role=bool(query.tags or query.metadata), zone=config.zone, pass_over_slow=config.pass_over_slow
        )
        self._budget = limits.RETRIES_AT_START * limits.CALLS_PER_RETRY
        self._meter = Meter()

    @property
    def size(self) -> int:
        return len(self._balancer)

    @property
    def keeps_targets(self) -> bool:
        return self._balancer.keeps_targets(monotonic())

    def update(self, answer: Answer) -> None:
        """When this returns, no new call can use the former answer."""
        if self.answer is not None and not answer.targets:
            # A restarted member has no instances of a cluster that it cannot reach, although they may still work.
            unheard = set(answer.response.unheard_clusters)
            answer = replace(answer, targets=[each for each in self.answer.targets if each[0].cluster in unheard])
        with self._mutex:
            self._balancer.update(answer, monotonic())
            self.answer = answer

    def pick(self, now: float) -> Server:
        with self._mutex:
            self.used = now
            if self._budget < limits.RETRIES_SAVED_MAX * limits.CALLS_PER_RETRY:
                self._budget += 1
            if server := self._balancer.pick(now):
                return server
            self._meter.count("", "", 0, "no_instance")
        # The HTTP client never sees this call, so no other span records it.
        if span := start_span(self.query.namespace, self.service, None):
            span.fail("NOT_CALLABLE")
        why = (self.answer and self.answer.response.why_empty) or f"see `rollcall explain {self.service}`"
        raise NoInstanceError(f"cannot call {self.service}: {why}")

    def tls(self, protocol: str) -> CallTls | None:
        """Call it after the pick, so that the rule is not older than the target."""
        rule = rule_of(self.answer.response) if self.answer else None
        return self._identity.tls(self.query.namespace, self.service, rule, protocol)

    def targets(self) -> list[Target]:
        with self._mutex:
            return self._balancer.targets()

    def retry(self, tried: Sequence[Server]) -> Server | None:
        """Returns another target, if the limits on retries allow it."""
        with self._mutex:
            if len(tried) >= limits.ATTEMPTS_MAX or self._budget < limits.CALLS_PER_RETRY:
                return None
            if server := self._balancer.pick_other(tried, monotonic()):
                self._budget -= limits.CALLS_PER_RETRY
            return server

    def begin(self, server: Server) -> Waiting:
        """Starts an attempt. End it with `record` or `forget`."""
        with self._mutex:
            return server.cost.begin(monotonic())

    def forget(self, server: Server, call: Waiting) -> None:
        """Ends an attempt that says nothing about the instance."""
        with self._mutex:
            server.cost.forget(call)

    def record(self, server: Server, outcome: Outcome, reason: Reason | None, call: Waiting) -> int:
        """Returns the duration in microseconds."""
        with self._mutex:
            now = monotonic()
            us = round((now - call.started) * 1e6)
            if reason == "abandoned" and now - call.started >= limits.CANCELLED_MAX:
                reason = "timeout"
            server.cost.end(call, now, failed=reason is not None)
            self._balancer.record(server, outcome, now, unconnected=reason in ("no_connection", "tls"))
            self._meter.count(server.target.version, server.target.id, us, reason)
        return us

    def retried(self, failed: Target) -> None:
        with self._mutex:
            self._meter.retried(failed.version, failed.id)

    def fail_late(self, target: Target, us: int) -> None:
        with self._mutex:
            self._meter.fail_late(target.version, target.id, us)

    def abandon_late(self, target: Target, us: int) -> None:
        with self._mutex:
            self._meter.abandon_late(target.version, target.id, us)

    def paused(self, target: Target, seconds: float) -> None:
        """Bodies from other clusters do not count."""
        # The garbage collector may close a response while this thread holds the mutex.
        if seconds >= limits.PAUSE_MIN and "/" not in target.id:
            self._pauses.append((target.version, seconds))

    def opened(self, target: Target, started: float, is_closed: Callable[[], bool] | None) -> OpenBody:
        """Reports a body of this cluster until it is `closed`. Neither takes the mutex, for the reason in `paused`."""
        body = OpenBody(target.version, started, is_closed)
        if len(self._open_bodies) < limits.OPEN_BODIES_MAX and "/" not in target.id:
            self._open_bodies.add(body)
        return body

    def closed(self, body: OpenBody) -> None:
        self._open_bodies.discard(body)

    def take_counts(self) -> dict[str, Group]:
        with self._mutex:
            for _ in range(len(self._pauses)):
                self._meter.paused(*self._pauses.popleft())
            now = monotonic()
            for body in self._open_bodies.copy():
                if (body.is_closed and body.is_closed()) or not self._meter.still_open(body, now):
                    self.closed(body)
            return self._meter.take()


class Pick:
    """The instance for one call. Use it in a `with` statement, or call `done`.

    In a `with` block, an `OSError`, such as a refused connection or a timeout, makes the client avoid the instance.
    Other exceptions count like a response of 500.
    """

    def __init__(self, feed: Feed) -> None:
        self._feed = feed
        self._server = feed.pick(monotonic())
        self._tls = feed.tls(self.target.protocol)
        self._call = feed.begin(self._server)
        self._done = False
        self._span = start_span(feed.query.namespace, feed.service, self.target)

    @property
    def target(self) -> Target:
        """Where to send the call."""
        return self._server.target

    @property
    def tls(self) -> CallTls | None:
        """The mutual TLS that the call must use, or None if the service's rule asks for none."""
        return self._tls

    def done(self, *, failed: bool = False, status: int = 0) -> None:
        """Reports the outcome; only the first report counts.

        `failed`: the instance did not respond. `status`: the HTTP status of its response, if there is one.
        """
        if failed:
            self._record(Outcome.NO_RESPONSE, "server_error" if status else "no_connection")
        else:
            self._record(Outcome.of_status(status), reason_of_status(status))

    def __enter__(self) -> Target:
        return self.target

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if error is None:
            self.done()
        else:
            self._record(Outcome.NO_RESPONSE if isinstance(error, OSError) else Outcome.ERROR, _reason_of_block(error))

    def _record(self, outcome: Outcome, reason: Reason | None) -> None:
        if not self._done:
            self._done = True
            self._feed.record(self._server, outcome, reason, self._call)
            if self._span:
                self._span.end(outcome)


def _reason_of_block(error: BaseException) -> Reason:
    if not isinstance(error, Exception):
        return "abandoned"
    # requests and urllib raise an OSError of this name for a status.
    if type(error).__name__ != "HTTPError" and any(isinstance(each, OSError) for each in causes(error)):
        return reason_of_error(error)
    return "server_error"
