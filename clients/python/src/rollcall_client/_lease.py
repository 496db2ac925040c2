"""The lease of one lock. It runs on the background thread."""

import asyncio
import math
import secrets
from collections.abc import Callable

from . import _limits as limits
from . import _wire as wire
from ._clock import monotonic
from ._engine import Engine
from ._errors import ClosedError, LostError, RollcallError, UnavailableError, timed_out
from ._members import Retries
from ._runtime import log
from ._stream import Method, Stream

_GRANT = Method("/rollcall.v1.Registry/GrantLease", wire.GrantLeaseRequest, wire.GrantLeaseResponse)
_RENEW = Method("/rollcall.v1.Registry/RenewLease", wire.RenewLeaseRequest, wire.RenewLeaseResponse)
_REVOKE = Method("/rollcall.v1.Registry/RevokeLease", wire.RevokeLeaseRequest, wire.RevokeLeaseResponse)
_LOCK = Method("/rollcall.v1.Locks/Lock", wire.LockRequest, wire.LockResponse)


class LockLease:
    """One acquisition of a lock. `safe_until` is a third of the time to live before the lease can end."""

    def __init__(self, engine: Engine, name: str, ttl: float, on_lost: Callable[[LostError], None]) -> None:
        self.engine = engine
        self.fence = 0
        self.safe_until = -math.inf
        self._release: asyncio.Task[None] | None = None
        self._name = name
        self._ttl = ttl
        self._on_lost = on_lost
        self._lease: wire.RenewLeaseRequest | None = None
        self._keeper: asyncio.Task[None] | None = None

    @property
    def is_safe(self) -> bool:
        return monotonic() < self.safe_until and not self.engine.inherited

    async def acquire(self, timeout: float | None, reason: str) -> None:
        deadline = monotonic() + (math.inf if timeout is None else timeout)
        self.engine.on_close.add(self._close)
        request = wire.LockRequest(namespace=self.engine.config.namespace, name=self._name, reason=reason)
        cause: RollcallError | None = None
        while monotonic() < deadline + self.engine.config.timeout:
            if self._release:
                raise ClosedError
            try:
                request.lease_id = await self._grant()
                fence = await self._queue(request, deadline)
                if self.is_safe:
                    self.fence = fence
                    return
            except RollcallError as error:
                # A waiter outlasts an outage: if that ends its lease, it queues again with a new one.
                if error.reason != "UNKNOWN_LEASE" and not (request.lease_id and isinstance(error, UnavailableError)):
                    raise
                cause = error
            await self._revoke()
        raise timed_out(f"acquire the lock {self._name}", cause)

    async def release(self) -> None:
        await asyncio.shield(self.abandon())

    def abandon(self) -> asyncio.Task[None]:
        """Starts the release, once."""
        if self._release is None:
            self._release = self.engine.spawn(self._revoke())
            self._release.add_done_callback(lambda _: self.engine.on_close.discard(self._close))
        return self._release

    async def _close(self) -> None:
        if self.fence and not self._release:
            self._lose("the client was closed")
        await asyncio.wait([self.abandon()], timeout=limits.CLOSE_TIMEOUT)

    async def _grant(self) -> int:
        sent = monotonic()
        request = wire.GrantLeaseRequest(ttl_ms=round(self._ttl * 1000), request_id=secrets.token_hex(12))
        granted = await self.engine.members.call(_GRANT, request, f"create a lease for {self._name}", write=True)
        self._lease = wire.RenewLeaseRequest(lease_id=granted.lease_id, cluster_id=granted.header.cluster_id)
        self.safe_until = sent + self._ttl * 2 / 3
        self._keeper = self.engine.spawn(self._keep(self._lease))
        return granted.lease_id

    async def _revoke(self) -> None:
        self.safe_until = -math.inf
        if self._keeper:
            self._keeper.cancel()
        if (lease := self._lease) is None:
            return
        action = f"release the lock {self._name}"
        request = wire.RevokeLeaseRequest(lease_id=lease.lease_id, request_id=secrets.token_hex(12), reason="unlocked")
        try:
            # Only a renewal checks the cluster id. In a new cluster, this lease id may belong to another program.
            await self.engine.members.call(_RENEW, lease, action)
            await self.engine.members.call(_REVOKE, request, action, write=True)
        except RollcallError as error:
            if error.reason != "UNKNOWN_LEASE":
                log.warning("the lock %s is left to expire: %s", self._name, error)
        self._lease = None

    async def _queue(self, request: wire.LockRequest, deadline: float) -> int:
        members = self.engine.members
        retries = Retries(members)
        # Cancelling a call would give up the place in the queue, so it stays open beside its successor.
        streams: list[Stream[wire.LockRequest, wire.LockResponse]] = []
        try:
            while self.is_safe and monotonic() < deadline + self.engine.config.timeout:
                if not streams or streams[-1].connection.turn != members.turn:
                    if streams and self._lease is not None:  # The next member may belong to a new cluster.
                        await members.call(_RENEW, self._lease, "renew the lease")
                    if deadline < math.inf:
                        request.wait_ms = max(0, math.ceil((deadline - monotonic()) * 1000))
                    streams = [*(each for each in streams if not each.failure), members.open(_LOCK, request)]
                try:
                    if (response := await streams[-1].poll(limits.RENEW_RETRY)) is not None:
                        return response.fence
                except RollcallError as error:
                    if not isinstance(error, UnavailableError) and error.reason != "SUPERSEDED":
                        raise
                    await asyncio.sleep(retries.failed(streams[-1].connection, error))
        finally:
            for stream in streams:
                stream.close()
        raise (
            retries.cause
            if isinstance(retries.cause, UnavailableError)
            else UnavailableError("no member responded", "TIMEOUT")
        )

    async def _keep(self, lease: wire.RenewLeaseRequest) -> None:
        retries = Retries(self.engine.members)
        pause = self.safe_until - self._ttl / 3 - monotonic()
        while True:
            await asyncio.sleep(min(pause, self.safe_until - monotonic()))
            sent = monotonic()
            if not self.is_safe:
                self._lose("its lease was not renewed in time")
                return
            # Half of the remaining third, which leaves time for another member.
            timeout = min(limits.RESPONSE_TIMEOUT, retries.timeout(self._ttl / 6), self.safe_until - sent)
            stream = self.engine.members.open(_RENEW, lease)
            try:
                with stream:
                    await stream.receive(timeout)
            except RollcallError as error:
                if error.reason == "UNKNOWN_LEASE":
                    self._lose("its lease has ended")
                    return
                pause = retries.failed(stream.connection, error)
                continue
            if self.is_safe:  # A loss that the program may have seen is final.
                self.safe_until = sent + self._ttl * 2 / 3
            retries.reset()
            pause = sent + self._ttl / 3 - monotonic()

    def _lose(self, cause: str) -> None:
        self.safe_until = -math.inf
        if self.fence and self._lease is not None:
            # The lease expires instead of being revoked, which gives the holder time to stop.
            self._lease = None
            self.engine.on_close.discard(self._close)
            error = LostError(f"the lock {self._name} is lost: {cause}; stop the work that it guards", "UNKNOWN_LEASE")
            log.warning("%s", error)
            self.engine.spawn(asyncio.to_thread(self._on_lost, error))
