"""The running parts of a client. Each process has its own."""

import asyncio
import os
import threading
from collections.abc import Awaitable, Callable
from contextlib import suppress

from ._cache import Cache
from ._config import Config
from ._errors import ClosedError
from ._follow import Follower
from ._members import Members
from ._runtime import Runtime

# By process id, because a lock that another thread holds during a fork stays locked in the child.
_mutexes: dict[int, threading.RLock] = {}


def process_mutex() -> threading.RLock:
    return _mutexes.setdefault(os.getpid(), threading.RLock())


class Engine(Runtime):
    def __init__(self, config: Config) -> None:
        super().__init__()
        self.config = config
        self.members = Members(self, config)
        self.cache = Cache(self, config)
        self.follower = Follower(self, self.members, self.cache, config)
        self.on_close: set[Callable[[], Awaitable[None]]] = set()

    def close(self) -> None:
        try:
            with suppress(ClosedError):
                self.run(self._finish())
        finally:
            self.stop()

    async def _finish(self) -> None:
        await asyncio.gather(self.cache.flush(), *(close() for close in self.on_close))

    async def _serve(self) -> None:
        await super()._serve()
        self.members.disconnect()


class Core:
    """Starts the engine on first use, and again in a forked child."""

    def __init__(self, config: Config) -> None:
        self.config = config
        self.closed = False
        self.on_fork: set[Callable[[Engine], None]] = set()
        self._engine: Engine | None = None

    def engine(self) -> Engine:
        engine = self._engine
        if engine and not engine.inherited and not self.closed:
            return engine
        with process_mutex():
            if self.closed:
                raise ClosedError
            if self._engine is None or self._engine.inherited:
                self._engine = Engine(self.config)
                for resume in list(self.on_fork):
                    resume(self._engine)
            return self._engine

    def close(self) -> None:
        with process_mutex():
            self.closed = True
        if self._engine and not self._engine.inherited:
            self._engine.close()
