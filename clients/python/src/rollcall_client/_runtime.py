"""The background thread. All I/O with members runs on its event loop, so a blocked program loses no lease."""

import asyncio
import concurrent.futures
import inspect
import logging
import os
import selectors
import threading
import weakref
from collections.abc import Callable, Coroutine
from contextlib import suppress
from contextvars import Context
from time import monotonic
from typing import Any, TypeVar, TypeVarTuple

from . import _limits as limits
from ._errors import ClosedError, invalid

T = TypeVar("T")
Arguments = TypeVarTuple("Arguments")
log = logging.getLogger("rollcall_client")


class _Loop(asyncio.SelectorEventLoop):
    """Knows its threads and sockets, for close and fork."""

    def __init__(self) -> None:
        # Unlike epoll, poll has no kernel state that a forked child would share.
        self.selector: selectors.BaseSelector = getattr(selectors, "PollSelector", selectors.SelectSelector)()
        self.workers: list[threading.Thread] = []
        self.connections: weakref.WeakSet[asyncio.Transport] = weakref.WeakSet()
        super().__init__(self.selector)

    async def create_connection(self, *args: Any, **kwargs: Any) -> Any:
        transport, protocol = await super().create_connection(*args, **kwargs)
        self.connections.add(transport)
        return transport, protocol

    def run_in_executor(
        self, executor: object, func: Callable[[*Arguments], T], *args: *Arguments
    ) -> asyncio.Future[T]:
        """A ThreadPoolExecutor would reject work once the main thread has ended, while other threads still serve."""
        future: concurrent.futures.Future[T] = concurrent.futures.Future()
        future.set_running_or_notify_cancel()

        def work() -> None:
            try:
                future.set_result(func(*args))
            except (StopIteration, SystemExit) as error:  # Neither can pass through an asyncio future.
                wrapped = RuntimeError(f"a callback raised {type(error).__name__}")
                wrapped.__cause__ = error
                future.set_exception(wrapped)
            except Exception as error:
                future.set_exception(error)

        worker = threading.Thread(target=work, name="rollcall-worker", daemon=True)
        worker.start()
        self.workers = [*(each for each in self.workers if each.is_alive()), worker]
        return asyncio.wrap_future(future, loop=self)


class Runtime:
    def __init__(self) -> None:
        self.inherited = False
        self.stopped = False
        self.loop = _Loop()
        self._mutex = threading.RLock()
        self._tasks: set[asyncio.Task[None]] = set()
        self._stop = asyncio.Event()
        self._thread = threading.Thread(target=self._main, name="rollcall", daemon=True)
        _running.add(self)
        self._thread.start()

    def run(self, work: Coroutine[Any, Any, T]) -> T:
        future = self._submit(work)
        try:
            return future.result()
        finally:
            future.cancel()  # After a KeyboardInterrupt.

    async def arun(self, work: Coroutine[Any, Any, T]) -> T:
        return await asyncio.wrap_future(self._submit(work))

    def soon(self, action: Callable[[], object]) -> None:
        """Runs `action` on the loop, unless that has stopped or belongs to the parent process."""
        if not self.inherited:
            with self._mutex:
                if not self.stopped:
                    self.loop.call_soon_threadsafe(action, context=Context())

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Starts a task that does not retain the context of the request that caused it. Call it on the loop."""
        task = self.loop.create_task(work, context=Context())
        self._tasks.add(task)
        task.add_done_callback(self._finished)
        return task

    def stop(self) -> None:
        with self._mutex:
            self.soon(self._stop.set)
            self.stopped = True
        self._thread.join()
        deadline = monotonic() + limits.CLOSE_TIMEOUT
        for worker in self.loop.workers:
            if worker is not threading.current_thread():
                worker.join(deadline - monotonic())

    def _submit(self, work: Coroutine[Any, Any, T]) -> concurrent.futures.Future[T]:
        async def guarded() -> T:
            try:
                return await work
            except asyncio.CancelledError:
                if self._stop.is_set():
                    raise ClosedError from None
                raise

        if not self.inherited:
            with self._mutex:
                if not self.stopped:
                    return asyncio.run_coroutine_threadsafe(guarded(), self.loop)
        work.close()
        raise ClosedError

    def _finished(self, task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        if not task.cancelled() and task.exception():
            log.error("a background task failed", exc_info=task.exception())

    def _main(self) -> None:
        try:
            self.loop.run_until_complete(self._serve())
        finally:
            _running.discard(self)
            self.loop.close()

    async def _serve(self) -> None:
        await self._stop.wait()
        await asyncio.sleep(0)
        while tasks := asyncio.all_tasks() - {asyncio.current_task()}:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks, timeout=limits.BACKOFF_MIN)
        # An orderly TLS shutdown would wait for the member.
        for connection in list(self.loop.connections):
            connection.abort()
        await asyncio.sleep(0)


# A forked child keeps these references, so that no finalizer acts on the parent's state.
_running: set[Runtime] = set()


def _disown_after_fork() -> None:
    """Replaces the parent's sockets, which the child must neither write to nor keep open."""
    for runtime in _running:
        if not runtime.inherited:
            runtime.inherited = True
            null = os.open(os.devnull, os.O_RDWR)
            for key in runtime.loop.selector.get_map().values():
                os.dup2(null, key.fd, inheritable=False)
            os.close(null)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_disown_after_fork)


async def wait(event: asyncio.Event, timeout: float) -> bool:
    with suppress(TimeoutError):
        async with asyncio.timeout(timeout):
            await event.wait()
    return event.is_set()


def listener(
    field: str, callback: Callable[[T], object] | None, loop: asyncio.AbstractEventLoop | None
) -> Callable[[T], None]:
    """Wraps a program's callback for a worker thread. With a `loop`, the callback runs there and may be async."""
    if callback is not None and not callable(callback):
        raise invalid(field, "must be a function")
    if loop is None and inspect.iscoroutinefunction(callback):
        raise invalid(field, "is a coroutine function; use the async form of this method")

    async def on_loop(function: Callable[[T], object], value: T) -> None:
        try:
            if inspect.isawaitable(result := function(value)):
                await result
        except Exception:
            log.exception("%s failed", field)

    def notify(value: T) -> None:
        try:
            if callback and loop is None:
                callback(value)
            elif callback and loop and not loop.is_closed():
                asyncio.run_coroutine_threadsafe(on_loop(callback, value), loop)
        except (Exception, SystemExit):
            log.exception("%s failed", field)

    return notify
