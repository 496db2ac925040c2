"""The program's identity: files that are renewed while it runs, and the TLS settings for calls that they give."""

import math
import os
import ssl
from functools import partial
from pathlib import Path
from typing import Any

from . import _limits as limits
from . import _wire as wire
from ._clock import monotonic
from ._credentials import StrPath, option
from ._errors import AccessError, InvalidArgumentError, invalid
from ._peer_context import peer_context, shared_context
from ._rules import strength
from ._runtime import log

_FIELDS = ("identity", "identity_key", "identity_roots")
_ALPN = {"http": "http/1.1", "https": "http/1.1", "grpc": "h2"}


class CallTls:
    """Mutual TLS for calls to one service. Once a pick has another object, open new connections.

    Attributes:
        identity: The SPIFFE ID that the instance must have.
        server_name: The DNS name in the certificates that members issue for it.
        context: Presents the program's certificate, and accepts only `identity`. It wraps connected sockets and works
            with asyncio. Its settings are fixed, so it needs no host name, and changes to it have no effect.
    """

    def __init__(self, service: str, rule: wire.CallerRule, files: _Files, alpn: str) -> None:
        self.identity: str = rule.identity
        self.server_name: str = rule.server_name
        self.context: ssl.SSLContext = peer_context(files.contexts[alpn], service, rule.identity, rule.server_name)
        self._contents = files.contents
        self._http2_context = partial(peer_context, files.contexts["h2"], service, rule.identity, rule.server_name)

    def grpc_arguments(self) -> dict[str, Any]:
        """Returns `credentials` and `options` for `secure_channel` of grpcio, which can check only `server_name`."""
        import grpc

        if not self.server_name:
            raise invalid("server_name", f"is missing for {self.identity}; call it with grpclib and `context`")
        certificate, key, roots = self._contents
        return {
            "credentials": grpc.ssl_channel_credentials(roots, key, certificate),
            "options": [("grpc.ssl_target_name_override", self.server_name)],
        }


class _Files:
    """One valid version of the files. It needs them no more, since the next version may be invalid."""

    def __init__(self, paths: list[str], contents: list[bytes]) -> None:
        self.contents = contents
        self.services: dict[tuple[str, ...], CallTls] = {}
        roots = contents[2].decode("ascii", "ignore")
        try:
            self.contexts = {alpn: shared_context(paths[0], paths[1], roots, alpn) for alpn in {"", *_ALPN.values()}}
        except OSError as error:
            files = ", ".join(dict.fromkeys(paths))
            problem = f"cannot load {files} ({error}); use a certificate, its own unencrypted key, and valid roots"
            raise invalid("identity", problem) from None


class Identity:
    """Any thread may use it. At worst, two threads load the same change."""

    def __init__(self, certificate: StrPath | None, key: StrPath | None, roots: StrPath | None) -> None:
        if certificate is not None and key is None:
            key = ""  # The key of the environment does not belong to the certificate of an option.
        paths = [option(given, field.upper()) for field, given in zip(_FIELDS, (certificate, key, roots), strict=True)]
        for field, path in zip(_FIELDS, paths, strict=True):
            if "-----BEGIN" in path:
                raise invalid(field, "must be the path of a file, not PEM text")
            if any(paths) and not path and field != "identity_key":
                raise invalid(field, "is missing; set both ROLLCALL_IDENTITY and ROLLCALL_IDENTITY_ROOTS")
        self._paths = [os.fspath(Path(path or paths[0]).absolute()) for path in paths] if any(paths) else []
        self._files: _Files | None = None
        self._checked = -math.inf
        self._failing = False

    def tls(self, namespace: str, service: str, rule: wire.CallerRule | None, protocol: str) -> CallTls | None:
        """Returns None if the rule leaves the call as it is."""
        mode = strength(rule)
        if rule is None or mode == wire.CALLER_MODE_OPEN or (mode == wire.CALLER_MODE_REPORT and not self._paths):
            return None
        if not self._paths:
            raise AccessError(
                f"{service} accepts only callers with an identity;"
                " start this program with `rollcall run --identity` or `rollcall identity`",
                "NO_IDENTITY",
            )
        files, alpn = self._current(), _ALPN.get(protocol, "")
        key = namespace, service, rule.identity, rule.server_name, alpn
        return files.services.get(key) or files.services.setdefault(key, CallTls(service, rule, files, alpn))

    def _current(self) -> _Files:
        files, now = self._files, monotonic()
        if files and now < self._checked + limits.IDENTITY_CHECK:
            return files
        self._checked = now
        try:
            files = self._files = self._load(files)
            self._failing = False
        except InvalidArgumentError as error:
            if files is None:
                raise
            if not self._failing:
                log.warning("keeping the last identity: %s", error)
            self._failing = True
        return files

    def _load(self, files: _Files | None) -> _Files:
        """OpenSSL reads the files itself, so a second look confirms what it has got."""
        for _ in range(3):
            contents = [_read(field, path) for field, path in zip(_FIELDS, self._paths, strict=True)]
            if files and files.contents == contents:
                return files
            files = _Files(self._paths, contents)
        raise invalid("identity", f"{self._paths[0]} keeps changing; replace the files only to renew them")


def _read(field: str, path: str) -> bytes:
    try:
        content = Path(path).read_bytes()
    except OSError as error:
        raise invalid(field, f"cannot read {path} ({error.strerror}); check its path and permissions") from None
    label = "PRIVATE KEY" if field == "identity_key" else "CERTIFICATE"
    if f"{label}-----".encode() not in content:
        raise invalid(field, f"{path} has no {label.lower()}; set ROLLCALL_{field.upper()} to a PEM file with one")
    return content
