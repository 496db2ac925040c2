"""One process's part in keeping a server registered. It runs on the background thread."""

import asyncio
import copy
import os
import sys
import threading
from collections.abc import Callable, Sequence
from contextlib import closing, suppress

from . import _limits as limits
from . import _wire as wire
from ._clock import monotonic
from ._config import Address
from ._engine import Engine
from ._errors import ClosedError, LostError, RollcallError, UnavailableError
from ._listeners import LOOPBACK_OF_WILDCARD, default_address, own_listeners, reaches
from ._registration import Registration
from ._runtime import log, wait
from ._session import Session
from ._workers import Role, Workers


class Keeper:
    """Of the workers on one port, one registers. The next one replaces it, and the last one retires the instance."""

    def __init__(
        self,
        engine: Engine,
        spec: wire.InstanceSpec,
        ttl: float,
        on_lost: Callable[[LostError], None],
        listen: Sequence[Address],
        retire_timeout: float,
    ) -> None:
        self.engine = engine
        self.registration: Registration | None = None
        self._spec = copy.deepcopy(spec)
        self._ttl = ttl
        self._on_lost = on_lost
        self._listen = listen
        self._retire_timeout = retire_timeout
        self._is_main_thread = threading.current_thread() is threading.main_thread()
        self._session: Session | None = None
        self.listening = asyncio.Event()
        self.stopping = asyncio.Event()
        self._stopped = asyncio.Event()
        engine.soon(lambda: engine.spawn(self._run()).add_done_callback(lambda _: self._stopped.set()))

    async def stop(self) -> None:
        """Returns when the server may close its port."""
        self.stopping.set()
        await self._stopped.wait()

    async def _run(self) -> None:
        if (bound := await self._await_port()) is None:
            return
        self.listening.set()
        spec, endpoint = self._spec, self._spec.endpoints[0]
        if address := not endpoint.address and default_address(bound):
            for each in spec.endpoints:
                each.address = each.address or address
        self.engine.follower.reporter.name(spec.service)
        key = spec.namespace, spec.service, spec.id, endpoint.address, endpoint.port
        with closing(Workers((sorted(self.engine.config.servers), key, self._listen))) as workers:
            workers.join(Role.SERVING)
            starting = self.engine.spawn(self._register(workers, bound))
            while not await wait(self.stopping, limits.WORKER_FILE_TOUCH):
                workers.touch()
            await self._leave(workers, starting)

    async def _await_port(self) -> list[Address] | None:
        """Returns the sockets that callers reach directly, as far as known, or None if the server stops first."""
        endpoint = self._spec.endpoints[0]
        expected = self._listen or [
            Address(host, endpoint.port) for host in (endpoint.address, "127.0.0.1", "::1") if host
        ]
        warn_at = monotonic() + limits.LISTEN_WARNING
        while True:
            own = own_listeners()
            bound = [each for each in own or () if each.port in {address.port for address in expected}]
            if await _accepts([Address(LOOPBACK_OF_WILDCARD.get(host, host), port) for host, port in bound]):
                return [] if self._listen else bound
            if self._may_serve_through_proxy(own) and await _accepts(expected):
                return []
            if monotonic() >= warn_at:
                warn_at = monotonic() + limits.LISTEN_WARNING
                log.warning(
                    "not registered: nothing listens on %s in this process; check `port` or set `listen`", expected[0]
                )
            if await wait(self.stopping, limits.BACKOFF_MIN):
                return None

    def _may_serve_through_proxy(self, own: Sequence[Address] | None) -> bool:
        """Whether another process on the port counts as a proxy. In a test, it is probably the running service."""
        is_test = "pytest" in sys.modules and bool({"PYTEST_VERSION", "PYTEST_CURRENT_TEST"} & os.environ.keys())
        if own is None:
            return bool(self._listen) or not is_test
        return bool(own) and self._is_main_thread and not is_test

    async def _register(self, workers: Workers, bound: Sequence[Address]) -> None:
        def on_lost(error: LostError) -> None:
            self.engine.soon(workers.record_loss)
            self._on_lost(error)

        while not self.stopping.is_set():
            if workers.has_lost():
                workers.leave(Role.SERVING)
                return
            if not workers.lead():
                await asyncio.sleep(limits.WORKER_POLL)
                continue
            workers.join(Role.REGISTERED)
            session = self._session = Session(self.engine, self._spec, self._ttl, on_lost)
            try:
                await session.start()
            except ClosedError:
                return
            except UnavailableError as error:
                session.give_up()
                log.warning("not registered yet: %s", error)
            except RollcallError as error:
                log.error("the registration was rejected: %s", error)
                await wait(self.stopping, limits.REJECTED_RETRY)
            else:
                self.registration = Registration(session)
                # Only a warning, since a sidecar or an address translation may forward the calls.
                if bound and not reaches(self.registration.address, bound):
                    log.warning(
                        "%s is registered at %s, but listens on %s; change its host or `address`, or set `listen`",
                        self._spec.service,
                        self.registration.address,
                        bound[0],
                    )
                return

    async def _leave(self, workers: Workers, starting: asyncio.Task[None]) -> None:
        deadline = monotonic() + self._retire_timeout
        workers.leave(Role.SERVING)
        if workers.has_other(Role.SERVING):
            await asyncio.sleep(limits.WORKER_POLL)  # They may be about to get the same signal.
        if self._session and self._session.is_open:
            # A registration in flight could replace that of the next worker.
            await asyncio.wait([starting], timeout=limits.STOP_GRACE)
        starting.cancel()
        workers.resign()
        if self._session:
            await self._release(self._session, workers, deadline)
        workers.leave(Role.REGISTERED)
        # If all workers stop, all serve until the callers have moved away.
        await _until(
            lambda: workers.has_other(Role.SERVING) or not workers.has_other(Role.REGISTERED),
            deadline + limits.STOP_GRACE,
        )

    async def _release(self, session: Session, workers: Workers, deadline: float) -> None:
        session.expects_successor = True
        if not session.incarnation or not await _until(
            lambda: session.lost or not workers.has_other(Role.SERVING), deadline + limits.STOP_GRACE
        ):
            session.give_up()
            return
        try:
            await session.retire(max(0, deadline - monotonic()))
        except RollcallError as error:
            log.warning("%s", error)


async def _until(condition: Callable[[], bool], deadline: float) -> bool:
    while not (is_met := condition()) and monotonic() < deadline:
        await asyncio.sleep(limits.BACKOFF_MIN)
    return is_met


async def _accepts(addresses: Sequence[Address]) -> bool:
    for address in addresses:
        with suppress(OSError, UnicodeError):
            _, writer = await asyncio.wait_for(asyncio.open_connection(*address), limits.CONNECT_TIMEOUT)
            with closing(writer):
                # A worker that was forked meanwhile keeps the socket open, and the server would wait for a request.
                writer.write_eof()
            return True
    return False
