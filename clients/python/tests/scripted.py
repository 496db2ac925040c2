"""Members whose every response a test writes. They run on grpcio, an independent implementation of gRPC."""

import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from queue import Empty, Queue
from typing import Any

import grpc
from google.protobuf.message import Message

from rollcall_client import _wire as wire

TIMEOUT = 60
_TYPES = {
    name: name
    for name in ("Deregister", "Follow", "GrantLease", "Lock", "RenewLease", "ReportCalls", "RevokeLease", "Session")
}
_TYPES |= {"Watch": "WatchConfig", "List": "ListConfig", "Check": "HealthCheck"}
_TYPES |= {"Discover": "Discover", "Put": "PutConfig", "Registry/Watch": "Watch"}


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        assert time.monotonic() < deadline, "the condition was never met"
        time.sleep(0.005)


def header(revision: int = 1, cluster: str = "one") -> wire.ResponseHeader:
    return wire.ResponseHeader(revision=revision, cluster_id=cluster)


def target(name: str, port: int = 1, *, share: int = 1000, priority: int = 0, group: int = 0) -> wire.Target:
    endpoint = wire.ResolvedEndpoint(id=name, address="127.0.0.1", port=port, protocol="http", version=f"v{group}")
    return wire.Target(endpoint=endpoint, share=share, priority=priority, group=group)


def status(code: str, reason: str, *more: Message) -> bytes:
    details = [
        wire.Any(type_url=f"type.googleapis.com/google.rpc.{each.DESCRIPTOR.name}", value=each.SerializeToString())
        for each in (wire.ErrorInfo(reason=reason, domain="rollcall"), *more)
    ]
    return wire.Status(code=grpc.StatusCode[code].value[0], message=reason.lower(), details=details).SerializeToString()


class Call:
    def __init__(self, member: str, method: str, context: grpc.ServicerContext) -> None:
        self.member = member
        self.context = context
        self.peer = context.peer()
        self.requests: Queue[Any] = Queue()
        self.responses: Queue[bytes | None] = Queue()
        self.renews: bool | None = True
        self.pings = 0
        self.input_ended = False
        self._type = _TYPES[method]

    def take(self) -> Any:
        return self.requests.get(timeout=TIMEOUT)

    def send(self, **fields: object) -> None:
        self.responses.put(getattr(wire, f"{self._type}Response")(**fields).SerializeToString())

    def respond(self, **fields: object) -> Any:
        """Completes a unary call, and returns its request."""
        request = self.take()
        self.send(**fields)
        self.end()
        return request

    def fail(self, code: str = "UNAVAILABLE", reason: str = "NO_LEADER", *details: Message) -> None:
        self.context.set_code(grpc.StatusCode[code])
        trailers: Any = (("grpc-status-details-bin", status(code, reason, *details)),)
        self.context.set_trailing_metadata(trailers)
        self.end()

    def end(self) -> None:
        self.responses.put(None)

    def read(self, requests: Iterator[bytes]) -> None:
        """Responds to a session's pings as `renews` says (None: not at all), and to its half-close."""
        is_session = self._type == "Session"
        with suppress(grpc.RpcError):
            for request in map(getattr(wire, f"{self._type}Request").FromString, requests):
                if is_session and request.HasField("ping"):
                    self.pings += 1
                    if self.renews is not None:
                        self.send(pong=wire.SessionPong(ping_id=request.ping.ping_id, renewed=self.renews))
                else:
                    self.requests.put(request)
        self.input_ended = True
        if is_session:
            self.end()


class Cluster:
    """Calls of all members wait in one queue for each method, unless `automatic` has a script for it."""

    def __init__(self, size: int = 2, tls: grpc.ServerCredentials | None = None) -> None:
        self.calls: dict[str, Queue[Call]] = {method: Queue() for method in _TYPES}
        self.automatic: dict[str, Callable[[Call], object]] = {}
        self.addresses: list[str] = []
        self._pool = ThreadPoolExecutor(64)
        self._servers = [grpc.server(self._pool, options=[("grpc.so_reuseport", 0)]) for _ in range(size)]
        for server in self._servers:
            port = server.add_secure_port("127.0.0.1:0", tls) if tls else server.add_insecure_port("127.0.0.1:0")
            self.addresses.append(f"127.0.0.1:{port}")
            server.add_generic_rpc_handlers([_Handler(self, self.addresses[-1])])
            server.start()

    def take(self, method: str) -> Call:
        return self.calls[method].get(timeout=TIMEOUT)

    def next_request(self, method: str) -> Any:
        """Skips calls that a short timeout has cancelled before their request was read."""
        call = self.take(method)
        until(lambda: call.input_ended or not call.requests.empty())
        return self.next_request(method) if call.requests.empty() else call.take()

    def answer(self, *targets: wire.Target, **fields: object) -> tuple[Call, Any]:
        """Answers the first follow of the next stream, and awaits the acknowledgement."""
        call = self.take("Follow")
        request = call.take()
        call.send(**{"follow_id": request.follow_id, "sequence": 1, "header": header(), "targets": targets, **fields})
        assert call.take().ack == 1
        return call, request

    def open_session(self) -> tuple[Call, Any]:
        call = self.take("Session")
        request = call.take()
        call.send(opened=wire.SessionOpened(header=header(), session_id=7))
        return call, request.open

    def stop(self) -> None:
        for server in self._servers:
            server.stop(None).wait()
        self._pool.shutdown(wait=False)


def serve(cluster: Cluster, *ports: int, equal: bool = False) -> None:
    """Calls of any service try the ports in this order, unless they are `equal`."""
    targets = [target(f"web-{index}", port, priority=0 if equal else index) for index, port in enumerate(ports)]

    def answer(call: Call) -> None:
        while not call.input_ended:
            with suppress(Empty):
                if (request := call.requests.get(timeout=0.1)).HasField("open"):
                    call.send(follow_id=request.follow_id, targets=targets)

    cluster.automatic["Follow"] = lambda call: threading.Thread(target=answer, args=(call,), daemon=True).start()


def written(call: Call, **result: Any) -> Any:
    """Responds to the next write of a session, and returns it."""
    write = call.take().write
    call.send(written=wire.SessionWritten(sequence=write.sequence, results=[wire.SessionResult(**result)]))
    return write


def entries(**values: str) -> list[wire.ConfigEntry]:
    return [
        wire.ConfigEntry(key=f"shop/{key}", value=value.encode(), secret=key == "password")
        for key, value in values.items()
    ]


def batch(call: Call, kind: str, revision: int, more: bool = False, **values: str) -> None:
    call.send(
        kind=f"CONFIG_BATCH_KIND_{kind}",
        header=header(revision),
        to_revision=revision,
        entries=entries(**values),
        more=more,
    )


class _Handler(grpc.GenericRpcHandler):
    def __init__(self, cluster: Cluster, address: str) -> None:
        self._cluster = cluster
        self._address = address

    def service(self, handler_call_details: grpc.HandlerCallDetails) -> Any:
        method = handler_call_details.method.rpartition(".")[2]
        method = method if method in _TYPES else method.partition("/")[2]

        def serve(requests: Iterator[bytes], context: grpc.ServicerContext) -> Iterator[bytes]:
            call = Call(self._address, method, context)
            if context.add_callback(call.end):
                threading.Thread(target=call.read, args=(requests,), daemon=True).start()
                script = self._cluster.automatic.get(method, self._cluster.calls[method].put)
                script(call)
                yield from iter(call.responses.get, None)

        return grpc.stream_stream_rpc_method_handler(serve)
