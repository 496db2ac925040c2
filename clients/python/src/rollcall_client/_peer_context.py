"""TLS contexts that accept only one SPIFFE ID."""

import socket
import ssl
from collections.abc import Callable
from functools import cache
from typing import Any

Check = Callable[[Any], None]


def shared_context(certificate: str, key: str, roots: str, alpn: str) -> ssl.SSLContext:
    """Verifies only the chain, so use it through `peer_context`. `roots` is PEM text, and the others are paths."""
    # A program may have installed truststore's class, which adds the system's roots.
    kind: Any = next(each for each in ssl.SSLContext.__mro__ if "truststore" not in each.__module__)
    context: ssl.SSLContext = kind(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.sslobject_class = False, _Connection
    # cert-manager's roots may be intermediate CAs. Once the class is replaced, its own setter calls itself for ever.
    kind.__mro__[-2].verify_flags.__set__(context, context.verify_flags | ssl.VERIFY_X509_PARTIAL_CHAIN)
    context.load_verify_locations(cadata=roots)
    context.load_cert_chain(certificate, key, password="")  # The empty password keeps OpenSSL from prompting.
    if alpn:
        context.set_alpn_protocols([alpn])
    return context


def peer_context(shared: ssl.SSLContext, service: str, identity: str, server_name: str) -> ssl.SSLContext:
    """Returns a facade of `shared`. HTTP clients change the contexts that they get, which has no effect on it."""

    def check(certificate: Any) -> None:
        uris = [name for kind, name in (certificate or {}).get("subjectAltName", ()) if kind == "URI"]
        if uris != [identity]:
            message = (
                f"[SSL: CERTIFICATE_VERIFY_FAILED] {service} must have the identity {identity},"
                f" but the instance presented {' and '.join(uris) or 'none'}"
            )
            raise ssl.SSLCertVerificationError(ssl.SSL_ERROR_SSL, message)

    facade = _facade_class(ssl.SSLContext)(ssl.PROTOCOL_TLS_CLIENT)
    vars(facade).update(_shared=shared, _check=check, _server_name=server_name or None)
    return facade


class _Connection(ssl.SSLObject):
    check: Check | None

    def do_handshake(self) -> None:
        super().do_handshake()
        if self.check:
            self.check(self.getpeercert())
            self.check = None

    def write(self, data: Any) -> int:
        if self.check:
            self.do_handshake()  # OpenSSL would shake hands by itself, without the check.
        return super().write(data)


class _Facade:
    """Drops the caller's host name and session: a resumed session would skip the verification of the chain."""

    _shared: ssl.SSLContext
    _check: Check
    _server_name: str | None

    def wrap_socket(self, sock: socket.socket, *_: object, **__: object) -> ssl.SSLSocket:
        sock.getpeername()  # A socket that connects later would skip the check.
        connection = self._shared.wrap_socket(sock, server_hostname=self._server_name)
        try:
            self._check(connection.getpeercert())
        except BaseException:
            connection.close()
            raise
        return connection

    def wrap_bio(self, incoming: ssl.MemoryBIO, outgoing: ssl.MemoryBIO, *_: object, **__: object) -> ssl.SSLObject:
        connection = self._shared.wrap_bio(incoming, outgoing, server_hostname=self._server_name)
        vars(connection)["check"] = self._check
        return connection


@cache
def _facade_class(base: type[ssl.SSLContext]) -> type[ssl.SSLContext]:
    """gevent replaces the base class, possibly after this module is imported."""
    return type("PeerContext", (_Facade, base), {})
