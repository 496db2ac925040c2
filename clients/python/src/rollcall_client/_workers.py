"""The processes of this machine that serve one instance.

They coordinate through record locks on a file. That needs no member, a child inherits no lock, and the
system releases the locks of a dead process.
"""

import hashlib
import os
import secrets
import socket
import tempfile
from contextlib import suppress
from enum import IntEnum
from pathlib import Path

from ._runtime import log

_SLOTS = 2**28


class Role(IntEnum):
    """Each role has a range of the file, in which a worker locks one byte."""

    SERVING = 1
    REGISTERED = 2


class Workers:
    """Without the file, a process acts as the only worker."""

    def __init__(self, instance: object) -> None:
        self._slot = secrets.randbelow(_SLOTS)
        self._file: int | None = None
        try:
            self._file = _open(instance) if hasattr(os, "lockf") else None
        except OSError as error:
            log.warning("cannot find other workers (%s); if there are any, set TMPDIR to a writable directory", error)
        self._losses_at_start = self._losses()

    def lead(self) -> bool:
        """Tries to become the one worker that registers."""
        return self._lockf("F_TLOCK", 0, 1)

    def resign(self) -> None:
        self._lockf("F_ULOCK", 0, 1)

    def join(self, role: Role) -> None:
        self._lockf("F_TLOCK", role * _SLOTS + self._slot, 1)

    def leave(self, role: Role) -> None:
        self._lockf("F_ULOCK", role * _SLOTS + self._slot, 1)

    def has_other(self, role: Role) -> bool:
        return not self._lockf("F_TEST", role * _SLOTS, _SLOTS)

    def record_loss(self) -> None:
        """Keeps the present workers from taking the id back. The size of the file counts the losses."""
        if self._file is not None:
            with suppress(OSError):
                os.ftruncate(self._file, self._losses() + 1)

    def has_lost(self) -> bool:
        return self._losses() != self._losses_at_start

    def touch(self) -> None:
        """Keeps the file from being removed as unused."""
        if self._file is not None:
            with suppress(OSError):
                os.utime(self._file)

    def close(self) -> None:
        if self._file is not None:
            os.close(self._file)
            self._file = None

    def _losses(self) -> int:
        return 0 if self._file is None else os.fstat(self._file).st_size

    def _lockf(self, command: str, start: int, length: int) -> bool:
        if self._file is not None:
            os.lseek(self._file, start, os.SEEK_SET)
            try:
                os.lockf(self._file, getattr(os, command), length)
            except BlockingIOError, PermissionError:
                return False
        return True


def _open(instance: object) -> int:
    network = 0
    with suppress(OSError):  # Containers may share the directory, but not the port.
        network = Path("/proc/self/ns/net").stat().st_ino
    digest = hashlib.sha256(repr((os.geteuid(), socket.gethostname(), network, instance)).encode()).hexdigest()
    path = Path(tempfile.gettempdir(), f"rollcall-{digest[:32]}.lock")
    file = os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)
    try:
        if os.fstat(file).st_uid != os.geteuid():
            raise PermissionError(f"{path} belongs to another user")
        os.lockf(file, os.F_ULOCK, 1)  # Fails on a file system without locks.
    except OSError:
        os.close(file)
        raise
    return file
