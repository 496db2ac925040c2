"""The session that keeps one instance registered. It runs on the background thread."""

import asyncio
import math
import secrets
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field

from . import _limits as limits
from . import _wire as wire
from ._clock import monotonic
from ._engine import Engine
from ._errors import (
    ClosedError,
    InvalidArgumentError,
    LostError,
    RollcallError,
    UnavailableError,
    from_status,
    timed_out,
)
from ._members import Retries
from ._runtime import log, wait
from ._spec import changed
from ._stream import Method, Stream

_SESSION = Method("/rollcall.v1.Registry/Session", wire.SessionRequest, wire.SessionResponse)
_DEREGISTER = Method("/rollcall.v1.Registry/Deregister", wire.DeregisterRequest, wire.DeregisterResponse)
_GROWING = frozenset({"tags", "metadata"})
_SessionStream = Stream[wire.SessionRequest, wire.SessionResponse]


class _Pings:
    """Only a pong that says `renewed` moves the deadline."""

    def __init__(self, stream: _SessionStream, ttl: float) -> None:
        self._stream = stream
        self._interval = ttl / 3
        self._id = 0
        self._sent = 0.0
        self._due = 0.0
        self._deadline = math.inf

    def tick(self, retries: Retries) -> float:
        """Returns the time of the next tick."""
        now = monotonic()
        if now >= self._deadline:
            raise self._stream.error("did not renew the session in time", "TIMEOUT")
        if now >= self._due:
            self._id += 1
            self._sent, self._due = now, math.inf
            self._deadline = min(self._deadline, now + retries.timeout(min(limits.RESPONSE_TIMEOUT, self._interval)))
            self._stream.send(wire.SessionRequest(ping=wire.SessionPing(ping_id=self._id)))
        return min(self._due, self._deadline)

    def answered(self, pong: wire.SessionPong) -> None:
        if pong.renewed:
            self._due, self._deadline = self._sent + self._interval, math.inf
        else:
            self._due = self._sent + limits.RENEW_RETRY


@dataclass
class _Update:
    may_grow: bool
    fields: dict[str, object] = field(default_factory=dict)
    done: asyncio.Event = field(default_factory=asyncio.Event)
    error: RollcallError | None = None
    timed_out: bool = False

    def without_growth(self) -> dict[str, object]:
        return {name: value for name, value in self.fields.items() if name not in _GROWING}


class Session:
    def __init__(
        self, engine: Engine, spec: wire.InstanceSpec, ttl: float, on_lost: Callable[[LostError], None]
    ) -> None:
        self.engine = engine
        self.spec = spec
        self.incarnation = 0
        self.lost = False
        self.expects_successor = False
        self._ttl = ttl
        self._on_lost = on_lost
        self._retries = Retries(engine.members)
        self._task: asyncio.Task[None] | None = None
        self._stream: _SessionStream | None = None
        self._started = asyncio.Event()
        self._gone = asyncio.Event()
        self._rejection: RollcallError | None = None
        self._retire_until: float | None = None
        self._retired = False
        # Changes gather here, since the update in flight must be repeated as it is. The key says whether they may
        # grow the instance: a full cluster rejects those, which must not hold back a status.
        self._waiting: dict[bool, _Update] = {}
        self._sent_update: _Update | None = None
        self._ending = False
        self._reset()

    def _reset(self) -> None:
        self._opened: wire.SessionOpened | None = None
        self._request_id = secrets.token_hex(12)
        self._attachment = 1
        self._sequence = 1
        self._registered = False
        self._registering: wire.InstanceSpec | None = None
        self._may_grow = True
        self._dropped_write = False
        self._notices: list[wire.SessionLost] = []

    @property
    def is_open(self) -> bool:
        return self._opened is not None

    async def start(self) -> None:
        self._task = self.engine.spawn(self._run())
        self.engine.on_close.add(self.end)
        self._task.add_done_callback(self._finished)
        await wait(self._started, min(self.engine.config.timeout, limits.REPEAT_WRITE_MAX))
        if self.incarnation:
            self.engine.follower.reporter.name(self.spec.service)
        elif self._started.is_set():
            raise self._rejection or ClosedError()
        else:
            raise timed_out(f"register {self.spec.service}", self._retries.cause, sent=self._opened is not None)

    async def update(self, fields: dict[str, object]) -> None:
        if self._ending or self._retire_until:
            raise self._ended()
        may_grow = not _GROWING.isdisjoint(fields)
        update = self._waiting.setdefault(may_grow, _Update(may_grow))
        update.fields.update(fields)
        if last := self._waiting.get(True):  # It is sent last, and must not undo this change.
            last.fields.update(fields)
        self._wake()
        if not await wait(update.done, self.engine.config.timeout):
            update.timed_out = True
            raise timed_out(f"update {self.spec.service}/{self.spec.id}", self._retries.cause, sent=True)
        if update.error:
            raise update.error

    def _unsettled(self) -> list[_Update]:
        return list(filter(None, (self._sent_update, self._waiting.get(False), self._waiting.get(True))))

    def _current_spec(self) -> wire.InstanceSpec:
        """A restored instance must not return with a status or role that the program has given up."""
        spec = self.spec
        for update in self._unsettled():
            spec = changed(spec, update.fields if self._may_grow else update.without_growth())
        return spec

    def _ended(self) -> LostError:
        return LostError(f"{self.spec.service}/{self.spec.id} is retired or lost; register again", "UNKNOWN_INSTANCE")

    def _settle(self, update: _Update, error: RollcallError | None) -> None:
        if error is None:
            self.spec = changed(self.spec, update.fields)
        self._sent_update, update.error = None, error
        update.done.set()

    async def retire(self, timeout: float) -> None:
        self._retire_until = self._retire_until or monotonic() + timeout
        self._wake()
        if not await wait(self._gone, timeout + limits.STOP_GRACE):
            self.give_up()
            raise timed_out(f"retire {self.spec.service}/{self.spec.id}", self._retries.cause, sent=True)

    async def end(self) -> None:
        """Deregisters at once. If no member confirms that, the lease expires."""
        self._ending = True
        self._wake()
        deadline = monotonic() + limits.CLOSE_TIMEOUT
        if self._task:
            if self._opened is not None:
                await asyncio.wait([self._task], timeout=limits.CLOSE_TIMEOUT)
            self._task.cancel()
        if self.incarnation and not (self._registered or self._retired or self.lost):
            await self._deregister_expired(deadline - monotonic())

    async def _deregister_expired(self, timeout: float) -> None:
        """No session holds the instance, but callers may get it as a missing instance."""
        request = wire.DeregisterRequest(key=self._key(), incarnation=self.incarnation, reason="the session was closed")
        # The id may belong to another process by now. Whatever else fails, the registration has ended.
        with suppress(RollcallError, TimeoutError):
            await asyncio.wait_for(self.engine.members.call(_DEREGISTER, request, "deregister"), timeout)

    def _key(self) -> wire.InstanceKey:
        return wire.InstanceKey(namespace=self.spec.namespace, service=self.spec.service, id=self.spec.id)

    def abandon(self) -> None:
        self._ending = True
        self.engine.spawn(self.end())

    def give_up(self) -> None:
        """Like `abandon`, but closing the client does not wait for the members once more."""
        self.engine.on_close.discard(self.end)
        self.abandon()

    def _wake(self) -> None:
        if self._stream:
            self._stream.wake()

    def _finished(self, _: object) -> None:
        self.engine.on_close.discard(self.end)
        self._started.set()
        self._gone.set()
        for update in self._unsettled():
            self._settle(update, self._ended())

    async def _run(self) -> None:
        # An expired instance still retires, in a new session, since callers may get it as a missing instance.
        while self._opened is not None or not self._ending:
            stream = self.engine.members.open(_SESSION)
            try:
                await self._attach(stream)
                await self._serve(stream)
                return
            except RollcallError as error:
                # A member can mistake a bare reset for a half-close.
                stream.send(wire.SessionRequest(leave=wire.SessionLeave()))
                pause = self._failed(stream, error)
            finally:
                self._stream = None
                stream.close()
            await asyncio.sleep(pause)

    def _failed(self, stream: _SessionStream, error: RollcallError) -> float:
        if error.reason == "UNKNOWN_SESSION":
            self._reset()
            return limits.BACKOFF_MIN
        is_invalid = self._stream is stream and isinstance(error, InvalidArgumentError)
        is_full = self._stream is stream and error.reason == "OVERLOADED"  # Not the rejection of an open.
        if self._registering and (is_invalid or is_full):
            self._may_grow = False
        if (update := self._sent_update) and not self._registering and (is_invalid or (is_full and update.may_grow)):
            self._settle(update, error)
            if update.timed_out:
                self._keep_status(update)
            self._dropped_write = is_full  # An earlier attempt may have used its sequence number.
            return limits.BACKOFF_MIN
        if not isinstance(error, UnavailableError) and error.reason != "SESSION_TAKEN" and not self._ending:
            if not self.incarnation:
                self._rejection = error
                self._started.set()
                self.abandon()
            elif self._retries.cause is None or self._retries.cause.reason != error.reason:
                log.warning("cannot keep %s/%s registered: %s", self.spec.service, self.spec.id, error)
        return self._retries.failed(stream.connection, error)

    def _keep_status(self, rejected: _Update) -> None:
        """Queues the status and weight again: a caller that has timed out never sees the rejection."""
        log.warning("an update of %s/%s was rejected: %s", self.spec.service, self.spec.id, rejected.error)
        if rejected.may_grow and (rest := rejected.without_growth()):
            update = self._waiting.setdefault(False, _Update(may_grow=False))
            update.fields = rest | update.fields

    async def _attach(self, stream: _SessionStream) -> None:
        request = wire.SessionOpen(ttl_ms=round(self._ttl * 1000), request_id=self._request_id)
        if self._opened is not None:
            self._attachment += 1
            request = wire.SessionOpen(
                session_id=self._opened.session_id,
                cluster_id=self._opened.header.cluster_id,
                attachment=self._attachment,
            )
        stream.send(wire.SessionRequest(open=request))
        response = await stream.receive(self._retries.timeout(min(limits.RESPONSE_TIMEOUT, max(1, self._ttl / 3))))
        if not response.HasField("opened"):
            raise stream.error("did not open the session")
        self._opened, self._stream = response.opened, stream
        if self._dropped_write:
            self._sequence, self._dropped_write = response.opened.last_sequence + 1, False

    async def _serve(self, stream: _SessionStream) -> None:
        pings = _Pings(stream, self._ttl)
        write_deadline = math.inf
        while not self._ending:
            if write_deadline == math.inf:
                write_deadline = self._write(stream)
            elif monotonic() >= write_deadline:
                raise stream.silent()
            response = await stream.poll(min(pings.tick(self._retries), write_deadline) - monotonic())
            if response is None:
                continue
            if response.HasField("written") and response.written.sequence == self._sequence:
                write_deadline = math.inf
                self._written(stream, response.written)
            elif response.HasField("pong"):
                pings.answered(response.pong)
                if response.pong.renewed and write_deadline == math.inf:
                    self._retries.reset()
            elif response.HasField("lost"):
                self._notices.append(response.lost)
            elif response.HasField("going"):
                raise stream.error("is stopping, or has no leader", "NOT_SERVING")
            self._apply_notices()
        await self._half_close(stream)

    def _write(self, stream: _SessionStream) -> float:
        """Sends the due write, which has the same number on each stream until its result. Returns its deadline."""
        duration = 0.0
        if not self._registered and not (self._retire_until and self.incarnation):
            self._registering = self._current_spec()
        elif not self._sent_update and not self._retire_until:
            self._sent_update = self._waiting.pop(False, None) or self._waiting.pop(True, None)
        if self._registering:
            mode = wire.SESSION_REGISTER_MODE_RESTORE if self.incarnation else wire.SESSION_REGISTER_MODE_START
            register = wire.SessionRegister(instance=self._registering, mode=mode, own_incarnation=self.incarnation)
            operation = wire.SessionOperation(register=register)
        elif self._sent_update:
            update = wire.SessionUpdate(instance=changed(self.spec, self._sent_update.fields))
            operation = wire.SessionOperation(update=update)
        elif self._retire_until:
            duration = max(0.001, self._retire_until - monotonic())
            retire = wire.SessionRetire(
                key=self._key(), incarnation=self.incarnation, timeout_ms=round(duration * 1000)
            )
            operation = wire.SessionOperation(retire=retire)
        else:
            return math.inf
        stream.send(wire.SessionRequest(write=wire.SessionWrite(sequence=self._sequence, operations=[operation])))
        return monotonic() + duration + self._retries.timeout(limits.RESPONSE_TIMEOUT)

    def _written(self, stream: _SessionStream, written: wire.SessionWritten) -> None:
        if not written.results:
            raise stream.error("sent no result", "BAD_ANSWER")
        result = written.results[0]
        self._sequence += 1
        # An older incarnation comes from a restored backup. The id is free again when that expires.
        is_older = 0 < result.incarnation < self.incarnation
        registered, self._registering = self._registering, None
        if not registered and self._sent_update:
            is_rejected = result.status == wire.SESSION_RESULT_STATUS_REFUSED
            error = from_status(result.error_status, message=result.error_message) if is_rejected else None
            self._settle(self._sent_update, error)
        elif not registered:
            self._retired = True
            self._gone.set()
            self.abandon()
        elif result.status != wire.SESSION_RESULT_STATUS_REFUSED:
            self.spec = result.instance if result.HasField("instance") else registered
            self.incarnation, self._registered = result.incarnation, True
            self._started.set()
        elif self.incarnation and result.error_reason == "SUPERSEDED" and not is_older:
            self._lose(superseded=True)
        else:
            raise from_status(result.error_status, message=result.error_message)

    def _apply_notices(self) -> None:
        """A notice can overtake the result that has the incarnation to compare it with."""
        while self._registered and self._notices and not self._ending:
            notice = self._notices.pop()
            if notice.incarnation == 0 or notice.incarnation > self.incarnation:
                self._lose(superseded=notice.incarnation > 0)

    def _lose(self, *, superseded: bool) -> None:
        name = f"{self.spec.service}/{self.spec.id}"
        error = (
            LostError(f"another process has registered {name}; give each process its own id", "SUPERSEDED")
            if superseded
            else LostError(f"{name} was deregistered; see `rollcall history {self.spec.service}`", "UNKNOWN_INSTANCE")
        )
        self.lost = True
        self._gone.set()
        self.abandon()
        if not (superseded and self.expects_successor):
            log.warning("%s", error)
            self.engine.spawn(asyncio.to_thread(self._on_lost, error))

    async def _half_close(self, stream: _SessionStream) -> None:
        self._stream = None
        if self._retire_until and not self._gone.is_set():
            stream.send(wire.SessionRequest(end_wait=wire.SessionEndWait()))
        stream.half_close()
        try:
            while True:
                await stream.receive(limits.RESPONSE_TIMEOUT)
        except UnavailableError:
            if not stream.completed:
                raise
