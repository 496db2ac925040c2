"""Runs the callbacks of a program."""

import asyncio
import inspect
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

from . import _limits as limits
from ._errors import invalid
from ._runtime import log

T = TypeVar("T")


def listener(
    field: str, callback: Callable[[T], object] | None, loop: asyncio.AbstractEventLoop | None
) -> Callable[[T], None]:
    """Wraps a program's callback for a worker thread. With a `loop`, the callback runs there and may be async."""
    if callback is not None and not callable(callback):
        raise invalid(field, "must be a function")
    if loop is None and inspect.iscoroutinefunction(callback):
        raise invalid(field, "is a coroutine function; use the async form of this method")

    on_loop = _in_turns(field, callback) if callback else None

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


def _in_turns(field: str, callback: Callable[[T], object]) -> Callable[[T], Coroutine[Any, Any, None]]:
    """Calls take turns, so that an old value is not applied last. Of those that wait, only the latest runs."""
    latest: asyncio.Event | None = None
    running: asyncio.Event | None = None

    async def on_loop(value: T) -> None:
        nonlocal latest, running
        latest = finished = asyncio.Event()
        if running:
            await running.wait()
        if latest is not finished:
            return
        running = finished
        # A coroutine may never return, or wait for its successor.
        timer = asyncio.get_running_loop().call_later(limits.CALLBACK_TURN, finished.set)
        try:
            if inspect.isawaitable(result := callback(value)):
                await result
        except Exception:
            log.exception("%s failed", field)
        finally:
            timer.cancel()
            finished.set()

    return on_loop
