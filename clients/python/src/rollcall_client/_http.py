"""The rules for HTTP calls, which httpx and requests share."""

import os
from collections.abc import Callable, Container, Sequence
from time import monotonic

from . import _limits as limits
from ._balancer import Outcome, Server
from ._config import QueryOptions, texts
from ._engine import Core, process_mutex
from ._feed import Feed

_IDEMPOTENT = frozenset(("DELETE", "GET", "HEAD", "OPTIONS", "PUT", "TRACE"))
_UNAVAILABLE = frozenset((502, 503, 504))


class Services:
    """Finds the feed for the host of a URL."""

    def __init__(self, core: Core, dotted: Sequence[str], options: QueryOptions) -> None:
        self._core = core
        self._dotted = frozenset(texts("services", dotted, limits.FOLLOWS_MAX))
        self._query = core.config.query(options, prefer=("http", "https"))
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

    def known(self, service: str) -> Feed | None:
        return self._core.engine().follower.known(service, self._query)

    def first(self, service: str, connect: float | None, read: float | None) -> Feed:
        engine = self._core.engine()
        return engine.run(engine.follower.first(service, self._query, connect and read and max(connect, read)))

    async def afirst(self, service: str, connect: float | None, read: float | None) -> Feed:
        engine = self._core.engine()
        return await engine.arun(engine.follower.first(service, self._query, connect and read and max(connect, read)))


class Call:
    """The attempts of one request. `responded` and `failed` return whether to try again, at the new `server`."""

    __slots__ = ("_feed", "_headers", "_method", "_replayable", "_started", "_tried", "server")

    def __init__(self, feed: Feed, method: str, headers: Container[str], replayable: bool) -> None:
        self._feed = feed
        self._method = method
        self._headers = headers
        self._replayable = replayable
        self._tried: list[Server] = []
        self._started = monotonic()
        self.server = feed.pick(self._started)

    def origin(self, scheme: str) -> str:
        """A request for `https` is never downgraded."""
        target = self.server.target
        return f"{'https' if target.protocol == 'https' else scheme}://{target.authority}"

    @property
    def has_host_name(self) -> bool:
        """Such an instance may be a virtual host, and gets its own name as `Host`."""
        address = self.server.target.address
        return ":" not in address and not address.rpartition(".")[2].isdigit()

    def connect_timeout(self, given: float | None) -> float | None:
        """A dead machine does not respond at all, so the wait is short while another instance is left."""
        if len(self._tried) + 1 >= min(self._feed.size, limits.ATTEMPTS_MAX):
            return given
        return limits.CONNECT_TIMEOUT if given is None else min(given, limits.CONNECT_TIMEOUT)

    def responded(self, status: int) -> bool:
        if status in _UNAVAILABLE:
            self._feed.record(self.server, Outcome.UNAVAILABLE, self._started)
            return self._is_repeatable() and self._retry()
        self._feed.record(self.server, Outcome.SUCCESS if status < 500 else Outcome.ERROR, self._started)
        return False

    def failed(self, error: BaseException, *, sent: bool, timed_out: bool) -> bool:
        """A request that timed out after it was sent is not repeated: the caller's time is used up."""
        self._feed.record(self.server, Outcome.NO_RESPONSE, self._started)
        target = self.server.target
        error.add_note(f"instance {target.id} at {target.authority}; see `rollcall explain {self._feed.service}`")
        return (not sent or (not timed_out and self._is_repeatable())) and self._retry()

    def abandoned(self) -> None:
        self._feed.record(self.server, Outcome.ERROR, self._started)

    def _is_repeatable(self) -> bool:
        return self._replayable and (self._method in _IDEMPOTENT or "idempotency-key" in self._headers)

    def _retry(self) -> bool:
        self._tried.append(self.server)
        if server := self._feed.retry(self._tried):
            self.server, self._started = server, monotonic()
        return server is not None
