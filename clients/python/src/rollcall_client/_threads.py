"""Threads and locks of the operating system, even where gevent has replaced them.

asyncio keeps the running loop for each thread. In a greenlet, the library's loop would be visible to the whole
program, and would keep running in a forked child. The locks of gevent fail when threads contend for them, so
the background thread avoids those of `logging` and `concurrent.futures`.
"""

import importlib
import math
import sys
import threading
import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from contextvars import Context
from typing import Any

from . import _limits as limits
from ._clock import monotonic


def original(module: str, name: str) -> Any:
    if get_original := getattr(sys.modules.get("gevent.monkey"), "get_original", None):
        return get_original(module, name)
    return getattr(importlib.import_module(module), name)


def gevent_hub() -> Any:
    """Returns the scheduler of the program's greenlets, or None without gevent's patches."""
    return None if time.sleep is original("time", "sleep") else sys.modules["gevent"].get_hub()


def has_eventlet() -> bool:
    """Under eventlet, the library's threads are green threads."""
    return bool((patcher := sys.modules.get("eventlet.patcher")) and patcher.is_monkey_patched("thread"))


def mutex() -> AbstractContextManager[object]:
    """It is reentrant, for signal handlers. Its holder must not wait for I/O."""
    lock: AbstractContextManager[object] = threading.RLock() if has_eventlet() else original("_thread", "RLock")()
    return lock


class Latch:
    """An event that is set once, and for which threads and greenlets can wait."""

    def __init__(self) -> None:
        self.is_set = False
        self._lock = original("_thread", "allocate_lock")()
        self._lock.acquire()

    def set(self) -> None:
        self.is_set = True
        self._lock.release()

    def wait(self, timeout: float = math.inf) -> bool:
        if gevent_hub() is not None:
            # The lock would block all greenlets.
            deadline = monotonic() + timeout
            while not self.is_set and monotonic() < deadline:
                time.sleep(limits.GREENLET_POLL)
        elif self._lock.acquire(timeout=-1 if timeout == math.inf else max(0, timeout)):
            self._lock.release()
        return self.is_set


class Thread:
    """A daemon thread that starts at once. With a `hub`, it is a greenlet of that hub."""

    def __init__(self, name: str, target: Callable[[], None], hub: Any = None) -> None:
        self.ended = Latch()
        self._ident = 0
        self._thread: threading.Thread | None = None
        if hub is not None:
            hub.loop.run_callback_threadsafe(sys.modules["gevent"].spawn, self._run, target)
        elif "gevent.monkey" in sys.modules:  # The patches may still come.
            original("_thread", "start_new_thread")(self._run, (target,))
        else:
            self._thread = threading.Thread(target=self._run, args=(target,), name=name, daemon=True)
            self._thread.start()

    def join(self, timeout: float = math.inf) -> None:
        if self._ident != threading.get_ident() and self.ended.wait(timeout) and self._thread:
            self._thread.join()

    def _run(self, target: Callable[[], None]) -> None:
        self._ident = threading.get_ident()
        try:
            # OpenTelemetry and some builds of Python give a thread the context of the request that starts it.
            Context().run(target)
        finally:
            self.ended.set()
