"""A list of instances that stays current."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from typing import Self

from . import _limits as limits
from . import _wire as wire
from ._config import Query, text
from ._engine import Core, Engine
from ._errors import ClosedError, RollcallError, UnavailableError, from_status, timed_out
from ._instances import Instance, from_view
from ._members import Retries
from ._runtime import log, wait
from ._stream import Method, Stream

_WATCH = Method("/rollcall.v1.Registry/Watch", wire.WatchRequest, wire.WatchResponse)


class InstanceWatch:
    """The registered instances of a service. An outage leaves the last list in place."""

    def __init__(self, core: Core, service: str, query: Query, on_change: Callable[[list[Instance]], None], /) -> None:
        self._core = core
        self._on_change = on_change
        self._create = wire.WatchCreate(
            watch_id=1,
            namespace=query.namespace,
            service=text("service", service),
            filter=query.filter(),
            progress_interval_ms=round(limits.WATCH_SILENCE * 1000 / 3),
        )
        self._engine = core.engine()
        self._instances: dict[str, Instance] = {}
        self._tasks: list[asyncio.Task[None]] = []
        self._started = asyncio.Event()
        self._rejection: RollcallError | None = None

    def get(self) -> list[Instance]:
        """Returns the instances in the order of their ids, without I/O."""
        if self._engine.inherited:
            with suppress(ClosedError):
                self._core.engine()
        return sorted(self._instances.values(), key=lambda each: each.id)

    def close(self) -> None:
        """Stops following changes. `get` keeps returning the last list."""
        self._core.on_fork.discard(self._resume)
        self._engine.soon(lambda: [task.cancel() for task in self._tasks])

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def _start(self) -> None:
        retries = self._follow()
        if not await wait(self._started, self._engine.config.timeout):
            raise timed_out(f"watch {self._create.service}", retries.cause)
        if self._rejection:
            raise self._rejection
        self._core.on_fork.add(self._resume)

    def _resume(self, engine: Engine) -> None:
        self._engine = engine
        engine.soon(self._follow)

    def _follow(self) -> Retries:
        retries = Retries(self._engine.members)
        self._changed = asyncio.Event()
        self._tasks = [self._engine.spawn(self._run(retries)), self._engine.spawn(self._publish())]
        return retries

    async def _publish(self) -> None:
        """Runs beside the watch, so a slow callback skips intermediate lists instead of queueing them."""
        while True:
            await self._changed.wait()
            self._changed.clear()
            await asyncio.to_thread(self._on_change, self.get())

    async def _run(self, retries: Retries) -> None:
        while True:
            stream = self._engine.members.open(_WATCH)
            stream.send(wire.WatchRequest(create=self._create))
            try:
                with stream:
                    await self._read(stream, retries)
            except RollcallError as error:
                is_repeat = retries.cause is not None and retries.cause.reason == error.reason
                if not isinstance(error, UnavailableError) and not is_repeat:
                    if self._started.is_set():
                        log.warning("keeping the last instances of %s: %s", self._create.service, error)
                    self._rejection = error
                    self._started.set()
                await asyncio.sleep(retries.failed(stream.connection, error))

    async def _read(self, stream: Stream[wire.WatchRequest, wire.WatchResponse], retries: Retries) -> None:
        members = self._engine.members
        events: list[wire.WatchEvent] = []
        timeout = retries.timeout(limits.RESPONSE_TIMEOUT)
        while not members.should_return(stream.connection):
            response = await stream.receive(timeout)
            timeout = limits.WATCH_SILENCE
            if response.kind == wire.WATCH_BATCH_KIND_ENDED:
                raise from_status(response.error_status, message=response.error_message)
            events += response.events
            if response.more:
                continue
            self._apply(response.kind, events)
            events = []
            stream.send(wire.WatchRequest(ack=wire.WatchAck(watch_id=1, revision=response.to_revision)))
            if response.header.age_ms > limits.WATCH_SILENCE * 1000 and len(members.addresses) > 1:
                raise stream.error("has no leader", "NO_LEADER")
            retries.reset()

    def _apply(self, kind: int, events: list[wire.WatchEvent]) -> None:
        replaces = kind in (wire.WATCH_BATCH_KIND_SNAPSHOT, wire.WATCH_BATCH_KIND_RESET)
        instances = {} if replaces else dict(self._instances)  # A copy, since other threads read it.
        for event in events:
            if event.kind == wire.WATCH_EVENT_KIND_PUT:
                instances[event.instance.spec.id] = from_view(event.instance)
            else:
                instances.pop(event.key.id, None)
        if self._started.is_set() and instances != self._instances:
            self._changed.set()
        self._instances = instances
        if replaces:
            self._started.set()
