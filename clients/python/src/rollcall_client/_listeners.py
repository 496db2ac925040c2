"""The sockets on which this process listens. Neither ASGI nor WSGI reveals them before the first request."""

import _socket
import ipaddress
import os
import socket
import stat
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from ._config import Address

LOOPBACK_OF_WILDCARD = {"0.0.0.0": "127.0.0.1", "::": "::1"}


def own_listeners() -> list[Address] | None:
    """A Unix socket has the port 0. Returns None where the system does not list open files, as on Windows."""
    try:
        descriptors = [int(each.name) for each in Path("/dev/fd").iterdir()]
    except OSError:
        return None
    found: list[Address] = []
    for descriptor in descriptors:
        with suppress(OSError):
            if stat.S_ISSOCK(os.fstat(descriptor).st_mode):
                found += _listening_at(descriptor)
    # Some systems list only the standard streams.
    return found if len(descriptors) > 3 else None


def _listening_at(descriptor: int) -> list[Address]:
    # With a default timeout, a new socket object changes the mode of its descriptor. The flag prevents that on Linux.
    flag, was_blocking = getattr(socket, "SOCK_NONBLOCK", 0), os.get_blocking(descriptor)
    view = _socket.socket(type=socket.SOCK_STREAM | flag, fileno=descriptor)
    try:
        if not flag and view.gettimeout() is not None:
            os.set_blocking(descriptor, was_blocking)
        if not _is_listening(view):
            return []
        if view.family not in (socket.AF_INET, socket.AF_INET6):
            return [Address("", 0)]
        address = Address(*view.getsockname()[:2])
        if address.host == "::" and not view.getsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY):
            return [Address("0.0.0.0", address.port), address]
        return [address]
    finally:
        view.detach()


def _is_listening(view: _socket.socket) -> bool:
    with suppress(OSError):
        return bool(view.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN))
    with suppress(OSError):  # macOS lacks that option.
        view.getpeername()
        return False
    return view.getsockopt(socket.SOL_SOCKET, socket.SO_TYPE) == socket.SOCK_STREAM


def default_address(bound: Sequence[Address]) -> str:
    """Returns the only address at which other machines can reach the server, if there is just one."""
    hosts = {each.host for each in bound if not each.is_loopback}
    return hosts.pop() if len(hosts) == 1 and not hosts & LOOPBACK_OF_WILDCARD.keys() else ""


def reaches(host: str, bound: Sequence[Address]) -> bool:
    """Whether a connection to `host` can arrive at one of the sockets."""
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return host == "localhost" or not all(each.is_loopback for each in bound)
    return any(each.host in (str(address), "0.0.0.0" if address.version == 4 else "::") for each in bound)
