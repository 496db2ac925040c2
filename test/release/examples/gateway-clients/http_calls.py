"""Calls a service with Python's standard client, and prints what it gets."""

import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from http.client import HTTPConnection
from urllib.parse import urlsplit


def slow_body() -> Iterator[bytes]:
    """Takes longer than an instance may take for its answer."""
    for _ in range(4):
        time.sleep(1)
        yield b"x"


def call(name: str, url: str, body: bytes | Iterator[bytes] | None) -> None:
    address = urlsplit(url)
    connection = HTTPConnection(address.netloc, timeout=60)
    # The response may have arrived anyway.
    with suppress(BrokenPipeError, ConnectionResetError):
        connection.request("GET" if body is None else "POST", address.path, body)
    answer = connection.getresponse()
    text = answer.read().decode().replace("\n", "|")
    print(name, text if body is None else f"{answer.status} {text}")


base = sys.argv[1]
call("form", base + "/form", b"a=1")
call("slow", base + "/slow", slow_body())
call("refused", base + "/refused", bytes(5_000_000))
call("unauthorized", base + "/unauthorized", b"")
call("events", base + "/events", None)
