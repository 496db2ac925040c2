"""The background thread. All I/O with members runs on its event loop, so a blocked program loses no lease."""

import asyncio
import logging
import os
from collections.abc import Callable, Coroutine
from contextlib import suppress
from contextvars import Context
from typing import Any

from . import _limits as limits
from ._clock import monotonic
from ._errors import ClosedError
from ._loop import Loop
from ._threads import Latch, Thread, mutex

log = logging.getLogger("rollcall_client")


class Runtime:
    def __init__(self) -> None:
        self._pid = os.getpid()
        self._disowned = False
        self.stopped = False
        self.loop = Loop()
        self._mutex = mutex()
        self._tasks: set[asyncio.Task[None]] = set()
        self._stop = asyncio.Event()
        _running.add(self)
        self._thread = Thread("rollcall", self._main)

    @property
    def inherited(self) -> bool:
        """Whether it belongs to a parent process. uWSGI forks without Python's hooks, so the process id decides."""
        return self._disowned or self._pid != os.getpid()

    def disown(self) -> bool:
        """Call it in a forked child. Returns False if that has happened before."""
        if self._disowned:
            return False
        self._disowned = True
        self.loop.disown()
        return True

    def run[T](self, work: Coroutine[Any, Any, T]) -> T:
        tasks: list[asyncio.Task[T]] = []
        done = Latch()

        def begin(guarded: Coroutine[Any, Any, T]) -> None:
            tasks.append(self.loop.create_task(guarded))
            tasks[0].add_done_callback(lambda _: done.set())

        self._submit(work, lambda each: self.loop.call_soon_threadsafe(begin, each))
        try:
            # The timeouts of the work expire only while its thread runs.
            while not done.wait(limits.THREAD_CHECK):
                if (self.inherited or self._thread.ended.is_set) and not done.is_set:
                    raise ClosedError("the client's thread has ended; create a new client")
            return tasks[0].result()
        finally:
            if not done.is_set:  # After a KeyboardInterrupt.
                self.soon(lambda: tasks[0].cancel())

    async def arun[T](self, work: Coroutine[Any, Any, T]) -> T:
        return await asyncio.wrap_future(
            self._submit(work, lambda each: asyncio.run_coroutine_threadsafe(each, self.loop))
        )

    def soon(self, action: Callable[[], object]) -> None:
        """Runs `action` on the loop, unless that has stopped or belongs to the parent process."""
        if not self.inherited:
            with self._mutex:
                if not self.stopped:
                    self.loop.call_soon_threadsafe(action, context=Context())

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Starts a task that does not retain the context of the request that caused it. Call it on the loop."""
        task = Context().run(self.loop.create_task, work)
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
            worker.join(deadline - monotonic())

    def _submit[T, Handle](
        self, work: Coroutine[Any, Any, T], schedule: Callable[[Coroutine[Any, Any, T]], Handle]
    ) -> Handle:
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
                    return Context().run(schedule, guarded())  # Timers and connections outlive the request.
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
    for runtime in _running:
        runtime.disown()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_disown_after_fork)


async def wait(event: asyncio.Event, timeout: float) -> bool:
    with suppress(TimeoutError):
        async with asyncio.timeout(timeout):
            await event.wait()
    return event.is_set()
