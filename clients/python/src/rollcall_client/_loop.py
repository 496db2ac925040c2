"""The event loop of the background thread. It knows its threads and sockets, for close and fork."""

import asyncio
import logging
import os
import select
import selectors
import weakref
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

from ._clock import monotonic
from ._threads import Thread, gevent_hub, original


class Loop(asyncio.SelectorEventLoop):
    def __init__(self) -> None:
        self.workers: list[Thread] = []
        self.connections: weakref.WeakKeyDictionary[asyncio.Transport, tuple[int, int]] = weakref.WeakKeyDictionary()
        self.hub = gevent_hub()
        super().__init__(_selector())

    def time(self) -> float:
        return monotonic()

    async def create_connection(self, *args: Any, **kwargs: Any) -> Any:
        transport, protocol = await super().create_connection(*args, **kwargs)
        descriptor = transport.get_extra_info("socket").fileno()
        self.connections[transport] = descriptor, _inode(descriptor)
        return transport, protocol

    def disown(self) -> None:
        """In a forked child, replaces the parent's sockets, which the child must neither write to nor keep open."""
        null = os.open(os.devnull, os.O_RDWR)
        for descriptor, inode in list(self.connections.values()):
            if inode and _inode(descriptor) == inode:  # The number may belong to another file by now.
                os.dup2(null, descriptor, inheritable=False)
        os.close(null)

    async def getaddrinfo(self, host: Any, port: Any, **options: Any) -> Any:
        return await self._offload(partial(original("socket", "getaddrinfo"), host, port, **options), None)

    def run_in_executor[*Arguments, T](
        self, executor: object, func: Callable[[*Arguments], T], *args: *Arguments
    ) -> asyncio.Future[T]:
        """Under gevent, callbacks run as greenlets, since only those may use the program's sockets."""
        return self._offload(lambda: func(*args), self.hub)

    def _offload[T](self, function: Callable[[], T], hub: object) -> asyncio.Future[T]:
        """A ThreadPoolExecutor would reject work once the main thread has ended, while other threads still serve."""
        result: asyncio.Future[T] = self.create_future()

        def settle(setter: Callable[[Any], None], value: object) -> None:
            with suppress(RuntimeError):  # The loop may be closed.
                self.call_soon_threadsafe(lambda: None if result.done() else setter(value))

        def work() -> None:
            try:
                settle(result.set_result, function())
            except KeyboardInterrupt:  # Under gevent, Ctrl+C arrives in any greenlet.
                raise
            except BaseException as error:
                settle(result.set_exception, _ordinary(error))

        self.start_worker(work, hub)
        return result

    def start_worker(self, work: Callable[[], None], hub: object) -> None:
        self.workers = [*(each for each in self.workers if not each.ended.is_set), Thread("rollcall-worker", work, hub)]


def _ordinary(error: BaseException) -> Exception:
    """Wraps an exception that cannot pass through an asyncio future, or would end the task that awaits it."""
    if isinstance(error, Exception) and not isinstance(error, StopIteration):
        return error
    wrapped = RuntimeError(f"a callback raised {type(error).__name__}")
    wrapped.__cause__ = error
    return wrapped


def _selector() -> selectors.BaseSelector:
    """Unlike epoll, poll has no kernel state that a forked child would share."""
    if os.name != "posix" or not hasattr(select, "poll"):
        return selectors.SelectSelector()

    class Selector(selectors.PollSelector):
        _selector_cls = original("select", "poll")

    return Selector()


def _inode(descriptor: int) -> int:
    with suppress(OSError):
        return os.fstat(descriptor).st_ino
    return 0


def _own_loop() -> Loop | None:
    with suppress(RuntimeError):
        if isinstance(loop := asyncio.get_running_loop(), Loop):
            return loop
    return None


def _log_in_greenlet(record: logging.LogRecord) -> bool:
    """Under gevent, the locks and sockets of log handlers belong to the program's thread."""
    loop = _own_loop()
    if loop is None or loop.hub is None:
        return True
    loop.start_worker(partial(_log.handle, record), loop.hub)
    return False


_log = logging.getLogger("rollcall_client")
_log.addFilter(_log_in_greenlet)

# hpack logs the token with all other headers, as text and encoded. The program's own HTTP/2 calls keep their log.
for _name in ("hpack.hpack", "hpack.table"):
    logging.getLogger(_name).addFilter(lambda _: _own_loop() is None)
