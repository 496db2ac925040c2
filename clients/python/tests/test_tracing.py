import contextvars
import threading
from collections.abc import Iterator
from functools import partial
from queue import Queue
from typing import Any
from unittest.mock import Mock

import pytest
from backend import Backend
from opentelemetry import trace
from scripted import TIMEOUT, Cluster, batch, serve
from senders import Connect

from rollcall_client import Client, NoInstanceError


class Span(trace.NonRecordingSpan):
    def __init__(self, attributes: dict[str, object]) -> None:
        super().__init__(trace.INVALID_SPAN_CONTEXT)
        self.parent = trace.get_current_span()
        self.attributes = attributes
        self.children: list[dict[str, object]] = []

    def is_recording(self) -> bool:
        return True

    def set_attribute(self, key: str, value: object) -> None:
        self.attributes[key] = value

    def end(self, end_time: int | None = None) -> None:
        assert isinstance(self.parent, Span)
        self.parent.children.append(self.attributes)


@pytest.fixture
def parent(monkeypatch: pytest.MonkeyPatch) -> Iterator[Span]:
    tracer = Mock(start_span=lambda name, attributes: Span(attributes))
    monkeypatch.setattr("rollcall_client._spans._tracer", lambda _: tracer)
    with trace.use_span(span := Span({})):
        yield span


def test_each_attempt_has_a_span(cluster: Cluster, backend: Backend, connect: Connect, parent: Span) -> None:
    serve(cluster, backend.server_port, backend.server_port)
    connect()("GET", "http://web/503")
    keys = "rollcall.namespace", "rollcall.service", "rollcall.instance.id", "error.type"
    assert [[each[key] for key in keys] for each in parent.children] == [
        ["default", "web", "web-0", "UNAVAILABLE"],
        ["default", "web", "web-1", "UNAVAILABLE"],
    ]
    assert not parent.attributes
    assert trace.get_current_span() is parent


def test_a_call_without_an_instance_has_a_span(cluster: Cluster, client: Client, parent: Span) -> None:
    serve(cluster)
    with pytest.raises(NoInstanceError):
        client.pick("web")
    assert [(each["rollcall.service"], each["error.type"]) for each in parent.children] == [("web", "NOT_CALLABLE")]


def test_a_pick_has_a_span_only_within_a_trace(cluster: Cluster, client: Client, parent: Span) -> None:
    serve(cluster, 81)
    contextvars.Context().run(lambda: client.pick("other").done())
    client.pick("web").done()
    assert [(each["rollcall.service"], each.get("error.type")) for each in parent.children] == [("web", None)]


def test_a_span_of_a_private_provider_is_left_alone(cluster: Cluster, client: Client) -> None:
    serve(cluster, 81)
    with trace.use_span(span := Span({})):
        client.pick("web").done(failed=True)
    assert not span.attributes


@pytest.mark.usefixtures("parent")
def test_callbacks_join_no_trace_if_threads_inherit_it(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    start, request = threading.Thread.start, contextvars.copy_context()

    def inheriting(thread: Any) -> None:
        thread.run = partial(request.copy().run, thread.run)
        start(thread)

    monkeypatch.setattr(threading.Thread, "start", inheriting)
    seen: Queue[trace.Span] = Queue()
    cluster.automatic["Watch"] = lambda call: batch(call, "SNAPSHOT", 1)
    with Client(cluster.addresses, timeout=TIMEOUT) as client:
        client.settings("shop/", parse=lambda _: seen.put(trace.get_current_span()))
        assert seen.get(timeout=TIMEOUT) is trace.INVALID_SPAN
