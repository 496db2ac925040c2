"""The rules for HTTP calls, which all HTTP clients share."""

import os
import ssl
from collections.abc import Callable, Mapping, Sequence
from contextvars import ContextVar
from urllib.parse import SplitResult, urlsplit, urlunsplit

from . import _limits as limits
from ._balancer import Outcome, Server
from ._clock import monotonic
from ._config import HttpOptions, Query, text, texts
from ._cost import Waiting
from ._engine import Core, process_mutex
from ._errors import RollcallError
from ._feed import Feed
from ._meter import OpenBody
from ._reasons import Reason, causes, reason_of_error, reason_of_status
from ._spans import start_span

_IDEMPOTENT = frozenset(("DELETE", "GET", "HEAD", "OPTIONS", "PUT", "TRACE"))

# The host of the last redirect, and the calls with mutual TLS that led to it, by service. The HTTP clients do not
# link the requests of such a series, but send them in one thread or task.
_series: ContextVar[tuple[str | None, dict[str, Call]]] = ContextVar("rollcall_redirects")


class Services:
    """Finds the feed for the host of a URL."""

    def __init__(self, core: Core, dotted: Sequence[str], options: HttpOptions) -> None:
        self._core = core
        self._dotted = frozenset(texts("services", dotted, limits.FOLLOWS_MAX))
        self._plain = core.config.query(options, prefer=("http", "https"))
        self._secure = core.config.query(options, prefer=("https", "http"))
        self.host_header = text("host_header", options.get("host_header", ""))
        self.server_name = text("server_name", options.get("server_name", ""))
        self._pid = os.getpid()

    def drop_inherited(self, empty_pool: Callable[[], None]) -> None:
        """After a fork, pooled connections belong to the parent process."""
        if self._pid != os.getpid():
            with process_mutex():
                if self._pid != os.getpid():
                    empty_pool()
                    self._pid = os.getpid()

    def matches(self, host: str, port: int | None) -> bool:
        is_label = "." not in host and ":" not in host and host not in ("", "localhost")
        return port is None and (is_label or host in self._dotted)

    def known(self, scheme: str, service: str) -> Feed | None:
        return self._core.engine().follower.known(service, self._query(scheme))

    def first(self, scheme: str, service: str, connect: float | None, read: float | None) -> Feed:
        engine = self._core.engine()
        return engine.run(engine.follower.first(service, self._query(scheme), connect and read and max(connect, read)))

    async def afirst(self, scheme: str, service: str, connect: float | None, read: float | None) -> Feed:
        engine = self._core.engine()
        return await engine.arun(
            engine.follower.first(service, self._query(scheme), connect and read and max(connect, read))
        )

    def _query(self, scheme: str) -> Query:
        return self._secure if scheme == "https" else self._plain


class Call:
    """The attempts of one request, each in a `with` block.

    `responded` and `failed` return whether to try again, at the new `server`.
    """

    def __init__(
        self,
        services: Services,
        feed: Feed,
        scheme: str,
        method: str,
        headers: Mapping[str, object],
        *,
        replayable: bool,
        can_name: bool,
    ) -> None:
        """`can_name`: the HTTP client can verify the service's name, and the program has not set a name there."""
        self.service = feed.service
        self._services = services
        self._scheme = scheme
        self._can_name = can_name
        self._feed = feed
        self._method = method
        self._headers = headers
        self._replayable = replayable
        self._tried: list[Server] = []
        self._open_body: OpenBody | None = None
        self.body_ended = False
        self._aim(feed.pick(monotonic()))

    def __enter__(self) -> None:
        self._outcome = Outcome.NO_RESPONSE
        self._waiting: Waiting | None = self._feed.begin(self.server)
        self._span = start_span(self._feed.query.namespace, self.service, self.server.target)
        if self._span:
            self._span.enter()

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        if self._waiting and error is not None and not isinstance(error, Exception):
            self._record(Outcome.ERROR, "abandoned")  # The cancellations of asyncio, Trio and gevent.
        elif self._waiting:
            self._feed.forget(self.server, self._waiting)
        if self._span:
            self._span.leave()
            self._span.end(self._outcome)

    def _aim(self, server: Server) -> None:
        self.tls = self._feed.tls("http")
        self.server = server
        # A request for `https` is never downgraded.
        self._is_tls = "https" in (server.target.protocol, self._scheme)
        self.origin = f"{'https' if self._is_tls or self.tls else self._scheme}://{server.target.authority}"
        self._has_other_name = self._is_tls and not self.tls and self._can_name and not self._services.server_name
        self._by_name = self._has_other_name and server.certified_by_name

    @property
    def server_name(self) -> str:
        """The name to verify in TLS. Empty: the address. Connections must not be shared between names."""
        if self._by_name:
            return self.service
        return self._services.server_name if self._is_tls and not self.tls else ""

    @property
    def host(self) -> str:
        """The header `Host`. An instance with a host name may be a virtual host, and gets its own name."""
        if self._services.host_header:
            return self._services.host_header
        target = self.server.target
        if ":" in target.address or target.address.rpartition(".")[2].isdigit():
            return self.service
        return target.authority.removesuffix(":443" if self._is_tls else ":80")

    def redirect(self, location: str) -> str:
        """A redirect to the called instance stays within the service, and so keeps its credentials and retries."""
        if self.tls:
            return self._secure_redirect(location)
        for origin in (self.origin, f"{urlsplit(self.origin).scheme}://{self.host}"):
            if location.startswith(f"{origin}/") and not origin.endswith(f"//{self.service}"):
                return f"{self._scheme}://{self.service}{location.removeprefix(origin)}"
        return location

    def _secure_redirect(self, location: str) -> str:
        """The program behind a relay sees no TLS, so its redirects to any instance would leave in plaintext."""
        try:
            url = urlsplit(location)
        except ValueError:
            return location
        if not self.protects(url):
            return location
        if url.path.startswith("//"):
            return self.within_service(url)
        # Unlike the service's URL, a relative one also suits the client of a proxy.
        return urlunsplit(url._replace(scheme="", netloc="", path=url.path or "/"))

    def protects(self, url: SplitResult) -> bool:
        """Whether the call has mutual TLS, and the URL leads to an instance or name of its service."""
        if not self.tls:
            return False
        names = {self.service, self.host, self.tls.server_name}
        # A proxy forwards its public name, and the redirect to HTTPS is meant for its client.
        if url.scheme != "https":
            names.add(str(self._headers.get("host", "")))
        names.discard("")
        own = set(names)
        for target in (self.server.target, *self._feed.targets()):
            own |= {target.authority, *(f"{name}:{target.port}" for name in names)}
        default = ":443" if url.scheme == "https" else ":80"
        host = url.netloc.rpartition("@")[2].lower().removesuffix(default)
        return url.scheme in ("", "http", "https") and bool({host, host + default} & set(map(str.lower, own)))

    def within_service(self, url: SplitResult) -> str:
        return urlunsplit(url._replace(scheme=self._scheme, netloc=self.service))

    def connect_timeout(self, given: float | None) -> float | None:
        """A dead machine does not respond at all, so the wait is short while another instance is left."""
        if len(self._tried) + 1 >= min(self._feed.size, limits.ATTEMPTS_MAX):
            return given
        return limits.CONNECT_TIMEOUT if given is None else min(given, limits.CONNECT_TIMEOUT)

    def responded(self, status: int, content_type: str) -> bool:
        self._is_event_stream = content_type.partition(";")[0].strip().lower() == "text/event-stream"
        self._received_at, self._pause = monotonic(), 0.0
        self.server.certified_by_name = self._by_name
        outcome = Outcome.of_status(status)
        self._record(outcome, reason_of_status(status))
        return outcome is Outcome.UNAVAILABLE and self._is_repeatable() and self._retry()

    def failed(self, error: BaseException, *, sent: bool, timed_out: bool) -> bool:
        """A request that timed out after it was sent is not repeated: the caller's time is used up."""
        if self._has_other_name and not sent and any(isinstance(each, ssl.SSLError) for each in causes(error)):
            # A handshake verifies only one name, so the other one needs a second connection.
            self._has_other_name, self._by_name = False, not self._by_name
            return True
        self._record(Outcome.NO_RESPONSE, reason_of_error(error, sent=sent, timed_out=timed_out))
        target = self.server.target
        expected = f", which must have the identity {self.tls.identity}" if self.tls else ""
        error.add_note(f"instance {target.id} at {target.authority}{expected}; see `rollcall explain {self.service}`")
        return (not sent or (not timed_out and self._is_repeatable())) and self._retry()

    def body_awaited(self, is_closed: Callable[[], bool] | None = None) -> None:
        """The program reads the body, which counts as open until it ends. `is_closed` notices a silent end."""
        if self._reason is None and self._open_body is None and not self.body_ended:
            self._open_body = self._feed.opened(self.server.target, self._received_at, is_closed)

    def body_broke(self) -> None:
        """Only the figures change: the span has ended with the headers, and the program has the response."""
        if self._outcome is Outcome.SUCCESS and not self.body_ended:
            self._end_body()
            self._feed.fail_late(self.server.target, self._latency_us)

    def body_abandoned(self, is_timeout: bool) -> None:
        """A timeout or cancellation has interrupted the body. A rejection keeps its reason."""
        # An event stream may have no other end than its cancellation.
        if self._is_event_stream and not is_timeout:
            self.body_closed()
        elif self._reason is None and not self.body_ended:
            self._end_body()
            self._feed.abandon_late(self.server.target, self._latency_us)

    def received(self) -> None:
        """A part of the body has arrived. If an HTTP client does not show its parts, the whole body is one pause."""
        now = monotonic()
        self._received_at, self._pause = now, max(self._pause, now - self._received_at)

    def body_closed(self) -> None:
        """Reads that fail from now on are not the instance's fault."""
        if self._reason is None and not self.body_ended:
            self.received()
            self._feed.paused(self.server.target, self._pause)
        self._end_body()

    def _end_body(self) -> None:
        self.body_ended = True
        if self._open_body:
            self._feed.closed(self._open_body)

    def _record(self, outcome: Outcome, reason: Reason | None) -> None:
        self._outcome, self._reason = outcome, reason
        if waiting := self._waiting:
            self._waiting = None
            self._latency_us = self._feed.record(self.server, outcome, reason, waiting)

    def _is_repeatable(self) -> bool:
        return self._replayable and (self._method in _IDEMPOTENT or "idempotency-key" in self._headers)

    def _retry(self) -> bool:
        self._tried.append(self.server)
        if server := self._feed.retry(self._tried):
            try:
                self._aim(server)
            except RollcallError:
                return False  # The rule has changed, and the program cannot obey it.
            self._feed.retried(self._tried[-1].target)
        return server is not None


def redirected(url: str, location: str, call: Call | None) -> str:
    """Returns the `Location` to follow after a request for `url`. `call` is None if its host is no service.

    Another host, such as a login page, may redirect back to an instance of a service that needs mutual TLS.
    """
    location = call.redirect(location) if call else location
    try:
        host, to = urlsplit(url).hostname, urlsplit(location)
    except ValueError:
        return location
    expected, calls = _series.get((None, {}))
    calls = {service: each for service, each in calls.items() if host == expected and host != service}
    if earlier := next((each for each in calls.values() if each.protects(to)), None):
        location = earlier.within_service(to)
    if call and call.tls:
        calls[call.service] = call
    _series.set((urlsplit(location).hostname or host, calls))
    return location
