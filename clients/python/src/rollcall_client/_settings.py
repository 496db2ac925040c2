"""Parsed settings that stay current."""

import asyncio
import inspect
from collections.abc import Callable
from contextlib import suppress
from typing import Self

from . import _limits as limits
from . import _wire as wire
from ._config import text
from ._config_watch import ConfigWatch, cache_path, origin_of
from ._engine import Core, Engine
from ._errors import ClosedError, RollcallError, invalid, timed_out
from ._runtime import log, wait


class Settings[T]:
    """The parsed keys under a prefix. Outages and invalid changes leave the last good value in place."""

    _value: T

    def __init__(
        self,
        core: Core,
        prefix: str,
        parse: Callable[[dict[str, str]], T],
        on_change: Callable[[T], None],
        on_error: Callable[[Exception], None],
    ) -> None:
        if not callable(parse) or inspect.iscoroutinefunction(parse):
            raise invalid("parse", "must be a synchronous function that takes a dict")
        self._core = core
        self._prefix = text("prefix", prefix)
        self._parse = parse
        self._on_change = on_change
        self._on_error = on_error
        self._engine = core.engine()
        self._tasks: list[asyncio.Task[None]] = []
        self._raw: dict[str, str] | None = None
        self._origin = ""
        self._failure: Exception | None = None
        self._started = asyncio.Event()
        self._current = asyncio.Event()

    def get(self) -> T:
        """Returns the current value, without I/O. Only the first use in a forked child waits briefly for a member."""
        if (self._engine.inherited or not self._current.is_set()) and self._resume in self._core.on_fork:
            with suppress(ClosedError):
                self._core.engine().run(wait(self._current, limits.RESUME_WAIT))
        return self._value

    def close(self) -> None:
        """Stops following changes. `get` keeps returning the last value."""
        self._core.on_fork.discard(self._resume)
        self._engine.soon(self._stop)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def _start(self) -> None:
        cached = await self._engine.cache.read(cache_path(self._engine, self._prefix), wire.ListConfigResponse)
        self._origin = origin_of(cached)
        watch = self._follow()
        self._tasks.append(self._engine.spawn(watch.fall_back(cached)))
        await wait(self._started, self._engine.config.timeout)
        if self._raw is None:
            if self._started.is_set() and self._failure:
                raise self._failure
            raise timed_out(f"get the settings {self._prefix!r}", watch.retries.cause) from self._failure
        self._core.on_fork.add(self._resume)

    def _resume(self, engine: Engine) -> None:
        self._current = asyncio.Event()
        self._engine = engine
        engine.soon(lambda: engine.loop.call_later(limits.RESUME_WAIT, self._current.set))
        engine.soon(self._follow)

    def _follow(self) -> ConfigWatch:
        watch = ConfigWatch(self._engine, self._prefix, self._origin)
        self._tasks = [self._engine.spawn(watch.run()), self._engine.spawn(self._publish(watch))]
        return watch

    def _stop(self) -> None:
        for task in self._tasks:
            task.cancel()

    async def _publish(self, watch: ConfigWatch) -> None:
        """Runs beside the watch, so a slow callback skips intermediate values instead of queueing them."""
        while True:
            await watch.changed.wait()
            watch.changed.clear()
            rejection, watch.rejection = watch.rejection, None
            if watch.live or not rejection:
                await self._take(watch)
            if rejection:
                await self._failed(rejection)

    async def _take(self, watch: ConfigWatch) -> None:
        raw, live, snapshot = watch.values(), watch.live, watch.snapshot()
        is_change = self._raw is not None and raw != self._raw
        # First, since the parser may reject this change, and the program may then exit.
        await watch.remove_cached_secrets()
        try:
            if raw != self._raw:
                self._value = await asyncio.to_thread(self._parse, dict(raw))
        except Exception as error:
            self._failure = error
            # Provisional values may lack a secret or a new key.
            if live:
                await self._failed(error)
            return
        self._raw = raw
        self._current.set()
        self._started.set()
        if live:
            self._origin = snapshot.header.cluster_id if raw else ""  # For the watch of a forked child.
            self._engine.cache.write(watch.path, snapshot)
        if is_change:
            await asyncio.to_thread(self._on_change, self._value)

    async def _failed(self, error: Exception) -> None:
        if self._raw is None:
            self._failure = error
            self._started.set()
            return
        # A parser's message may quote a secret.
        cause = error if isinstance(error, RollcallError) else f"the parser raised {type(error).__name__}"
        log.warning("keeping the last settings of %r: %s", self._prefix, cause)
        await asyncio.to_thread(self._on_error, error)
