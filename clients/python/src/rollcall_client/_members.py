"""The choice of a member, failover and retries."""

import asyncio
import itertools
import random
from contextlib import suppress

from google.protobuf.message import Message

from . import _limits as limits
from . import _wire as wire
from ._clock import monotonic
from ._config import Config
from ._errors import AccessError, RollcallError, UnavailableError, timed_out
from ._runtime import Runtime, log
from ._stream import Connection, Method, Stream

_HEALTH = Method("/grpc.health.v1.Health/Check", wire.HealthCheckRequest, wire.HealthCheckResponse)
_random = random.SystemRandom()  # Unaffected by forks, and by programs that seed the global generator.


class Members:
    def __init__(self, runtime: Runtime, config: Config) -> None:
        self._runtime = runtime
        self._config = config
        others = [address for address in config.servers if address not in config.preferred]
        self.addresses = [each for part in (config.preferred, others) for each in _random.sample(part, len(part))]
        self.turn = 0
        self._index = 0
        self._returned = 0
        self._in_outage = False
        self._connection: Connection | None = None
        if config.preferred and others:
            runtime.soon(lambda: runtime.spawn(self._return_to_preferred()))

    def open[Request: Message, Response: Message](
        self, method: Method[Request, Response], only: Request | None = None
    ) -> Stream[Request, Response]:
        """Starts a call at the current member. `only` is the request of a call without a request stream."""
        if self._connection is None or self._connection.users > limits.STREAMS_PER_CONNECTION:
            self.disconnect()
            self._connection = self._connect(self._index)
        return self.open_at(self._connection, method, only)

    def leave(self, connection: Connection) -> None:
        """Later calls use the next member. Other streams stay until they fail themselves."""
        if connection.turn == self.turn:
            self._move((self._index + 1) % len(self.addresses))

    def should_return(self, connection: Connection) -> bool:
        """Whether a preferred member has become available since this connection to another one was made."""
        return connection.turn < self._returned and connection.address not in self._config.preferred

    def report_outage(self, cause: RollcallError) -> None:
        if not self._in_outage:
            self._in_outage = True
            log.warning("no member is available (%s); the client keeps trying, see `rollcall status`", cause)

    def report_success(self) -> None:
        if self._in_outage:
            self._in_outage = False
            log.warning("a member is available again")

    def disconnect(self) -> None:
        if self._connection:
            self._connection.release()
            self._connection = None

    async def call[Request: Message, Response: Message](
        self,
        method: Method[Request, Response],
        request: Request,
        action: str,
        *,
        write: bool = False,
    ) -> Response:
        """Repeats a unary call until the client's timeout."""
        deadline = monotonic() + min(self._config.timeout, limits.REPEAT_WRITE_MAX)
        retries = Retries(self)
        sent = False
        while (left := deadline - monotonic()) > 0:
            stream = self.open(method, request)
            try:
                with stream:
                    response = await stream.receive(min(left, retries.timeout(limits.RESPONSE_TIMEOUT)))
                self.report_success()
                return response
            except AccessError:
                self.disconnect()  # The next connection may find a renewed certificate.
                raise
            except UnavailableError as error:
                sent |= stream.connected and error.reason in ("BROKEN", "INTERNAL", "OUTCOME_UNKNOWN", "TIMEOUT")
                await asyncio.sleep(min(retries.failed(stream.connection, error), deadline - monotonic()))
        raise timed_out(action, retries.cause, sent=write and sent)

    def _connect(self, index: int) -> Connection:
        tls = self._config.tls
        return Connection(self.addresses[index], tls.context() if tls else None, self.turn)

    def open_at[Request: Message, Response: Message](
        self, connection: Connection, method: Method[Request, Response], only: Request | None
    ) -> Stream[Request, Response]:
        stream = Stream(self._runtime, connection, method, self._config.token.get())
        if only is not None:
            stream.send(only)
            stream.half_close()
        return stream

    def _move(self, index: int) -> None:
        self.disconnect()
        self._index = index
        self.turn += 1

    async def _return_to_preferred(self) -> None:
        count = len(self._config.preferred)
        for index in itertools.cycle(range(count)):
            await asyncio.sleep(limits.PREFERRED_PROBE)
            if self._index < count:
                continue
            connection = self._connect(index)
            with suppress(RollcallError), self.open_at(connection, _HEALTH, wire.HealthCheckRequest()) as stream:
                connection.release()
                if (await stream.receive(limits.RESPONSE_TIMEOUT)).status == wire.HealthCheckResponse.SERVING:
                    self._move(index)
                    self._returned = self.turn


class Retries:
    """The consecutive failures of one activity. Pauses and timeouts grow with each round over the members."""

    def __init__(self, members: Members) -> None:
        self._members = members
        self._failures = 0
        self._timeouts = 0
        self.cause: RollcallError | None = None

    @property
    def rounds(self) -> int:
        return self._failures // len(self._members.addresses)

    def reset(self) -> None:
        self._failures = self._timeouts = 0
        self.cause = None
        self._members.report_success()

    def timeout(self, usual: float) -> float:
        return usual * 2.0 ** min(2, self._timeouts // len(self._members.addresses))

    def failed(self, connection: Connection, error: RollcallError) -> float:
        """Leaves the member, and returns the pause before the next attempt."""
        log.debug("leaving the member %s: %s", connection.address, error)
        self._members.leave(connection)
        if self.cause is None or _relevance(error) >= _relevance(self.cause):
            self.cause = error
        self._failures += 1
        # Each member has failed, and the first one twice: a single broken connection is no outage.
        if self._failures == len(self._members.addresses) + 1 and isinstance(self.cause, UnavailableError):
            self._members.report_outage(self.cause)
        self._timeouts += error.reason == "TIMEOUT"
        longest = min(limits.BACKOFF_MAX, limits.BACKOFF_MIN * 2.0 ** min(self.rounds + 1, 16))
        # The long pause comes once in a round, so that dead members do not delay the way to a live one.
        if self._failures % len(self._members.addresses):
            longest = 2 * limits.BACKOFF_MIN
        return max(error.retry_after, _random.uniform(longest / 2, longest))


def _relevance(error: RollcallError) -> int:
    """A response explains more than a TLS failure, and that more than a closed port or silence."""
    if error.reason == "UNREACHABLE":
        return 2 if "SSL" in str(error) else 1
    return 0 if error.reason == "TIMEOUT" else 3
