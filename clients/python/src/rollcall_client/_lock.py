"""The program's handle to a lock."""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Self

from . import _limits as limits
from ._callbacks import listener
from ._config import seconds, text
from ._engine import Core
from ._errors import ClosedError, LostError
from ._lease import LockLease


class Lock:
    """A cluster-wide lock, for `with` or `async with`. It is not reentrant: give each thread or task its own object."""

    def __init__(
        self,
        core: Core,
        name: str,
        ttl: float,
        wait: float | None,
        reason: str,
        on_lost: Callable[[LostError], object] | None,
    ) -> None:
        self._core = core
        self._name = text("name", name)
        self._ttl = seconds("ttl", ttl, limits.TTL_MIN, limits.TTL_MAX)
        self._wait = None if wait is None else seconds("wait", wait, 0, limits.LOCK_WAIT_MAX)
        self._reason = text("reason", reason)
        self._on_lost = on_lost
        self._lease: LockLease | None = None

    @property
    def fence(self) -> int:
        """The fencing token, which rises with each holder. The guarded resource should reject lower ones."""
        if self._lease is None or not self._lease.fence:
            raise RuntimeError(f"the lock {self._name} is not acquired; use it in a `with` statement")
        return self._lease.fence

    @property
    def held(self) -> bool:
        """Whether it is safe to work. It reads the clock, so it is correct even right after a pause of the process."""
        lease = self._lease
        return lease is not None and lease.fence > 0 and lease.is_safe

    def check(self) -> None:
        """Raises `LostError` unless the lock is `held`."""
        if not self.held:
            raise LostError(f"the lock {self._name} is not held; stop the work that it guards", "UNKNOWN_LEASE")

    def acquire(self) -> Self:
        """Waits for the lock. Raises `LockedError` if another holder still has it after `wait`."""
        with self._acquiring(None) as lease:
            lease.engine.run(lease.acquire(self._wait, self._reason))
        return self

    async def aacquire(self) -> Self:
        """Like `acquire`, for asyncio. Cancelling it leaves the queue."""
        with self._acquiring(asyncio.get_running_loop()) as lease:
            await lease.engine.arun(lease.acquire(self._wait, self._reason))
        return self

    def release(self) -> None:
        """Releases the lock. If no member responds, it expires by itself."""
        lease, self._lease = self._lease, None
        if lease:
            with suppress(ClosedError):
                lease.engine.run(lease.release())

    async def arelease(self) -> None:
        """Like `release`, for asyncio. The release continues if the task is cancelled."""
        lease, self._lease = self._lease, None
        if lease:
            lease.engine.soon(lease.abandon)
            with suppress(ClosedError):
                await lease.engine.arun(lease.release())

    def __enter__(self) -> Self:
        return self.acquire()

    def __exit__(self, *_: object) -> None:
        self.release()

    async def __aenter__(self) -> Self:
        return await self.aacquire()

    async def __aexit__(self, *_: object) -> None:
        await self.arelease()

    @contextmanager
    def _acquiring(self, loop: asyncio.AbstractEventLoop | None) -> Iterator[LockLease]:
        lease = LockLease(self._core.engine(), self._name, self._ttl, listener("on_lost", self._on_lost, loop))
        if self._lease and not self._lease.engine.inherited:
            raise RuntimeError(f"this object of the lock {self._name} is in use; call client.lock() for each holder")
        self._lease = lease
        try:
            yield lease
        except BaseException:
            self._lease = None
            lease.engine.soon(lease.abandon)
            raise
