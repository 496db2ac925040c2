"""Runs the callbacks of a program."""

import asyncio
import inspect
from collections.abc import Callable, Coroutine
from typing import Any

from ._errors import invalid
from ._runtime import log


def listener[T](
    field: str, callback: Callable[[T], object] | None, loop: asyncio.AbstractEventLoop | None
) -> Callable[[T], None]:
    """Wraps a program's callback for a worker thread. With a `loop`, the callback runs there and may be async."""
    if callback is not None and not callable(callback):
        raise invalid(field, "must be a function")
    if loop is None and inspect.iscoroutinefunction(callback):
        raise invalid(field, "is a coroutine function; use the async form of this method")

    on_loop = _awaiting(field, callback) if callback else None

    def notify(value: T) -> None:
        try:
            if callback and loop is None:
                callback(value)
            elif on_loop and loop and not loop.is_closed():
                asyncio.run_coroutine_threadsafe(on_loop(value), loop)
        except KeyboardInterrupt:
            raise
        except BaseException:
            log.exception("%s failed", field)

    return notify


def _awaiting[T](field: str, callback: Callable[[T], object]) -> Callable[[T], Coroutine[Any, Any, None]]:
    """Calls may overlap, since a program's coroutine may run until the next one cancels it."""
    started = finished = 0

    async def on_loop(value: T) -> None:
        nonlocal started, finished
        number = started = started + 1
        try:
            if inspect.isawaitable(result := callback(value)):
                await result
        except Exception:
            log.exception("%s failed", field)
            return
        if number < finished and field == "on_change":
            log.warning("on_change finished with an old value after a newer one; hold an asyncio.Lock in it")
        finished = max(finished, number)

    return on_loop
