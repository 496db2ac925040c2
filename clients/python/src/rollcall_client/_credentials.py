"""TLS files and tokens, which may be renewed while the program runs."""

import ipaddress
import os
import re
import ssl
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Any

from ._errors import InvalidArgumentError, invalid

StrPath = str | os.PathLike[str]
_PEM = "-----BEGIN"


def option(given: StrPath | None, variable: str) -> str:
    """An explicit empty value overrides the environment too."""
    return os.environ.get(f"ROLLCALL_{variable}", "") if given is None else os.fspath(given)


def _read(field: str, path: str) -> str:
    try:
        return Path(path).read_text("utf-8-sig", errors="replace")
    except OSError as error:
        # Without the path, which may be a secret that was passed by mistake.
        raise invalid(field, f"cannot read the file ({error.strerror}); check its path and permissions") from None


def _pem(field: str, value: str) -> str:
    text = value if _PEM in value else _read(field, value)
    if _PEM not in text:
        raise invalid(field, f"{value} is not a PEM file; use the files that `rollcall init` created")
    return text.encode("ascii", "ignore").decode()


def _accepts(kind: str, name: str, host: str) -> bool:
    """A member's certificate is valid at any address, and other certificates only for their host."""
    if kind == "URI":
        return name.startswith("rollcall://member/")
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        parent = host.partition(".")[2]
        return kind == "DNS" and (name.lower() == host or ("." in parent and name.lower() == f"*.{parent}"))
    with suppress(ValueError):
        return kind == "IP Address" and ipaddress.ip_address(name) == address
    return False


class _MemberConnection(ssl.SSLObject):
    """Checks the names after OpenSSL has verified the chain, and before any request is sent."""

    def do_handshake(self) -> None:
        super().do_handshake()
        host = (self.server_hostname or "").lower()
        names: Any = (self.getpeercert() or {}).get("subjectAltName", ())
        if not any(_accepts(kind, name, host) for kind, name in names):
            message = f"[SSL: CERTIFICATE_VERIFY_FAILED] the certificate names neither a member nor {host}"
            raise ssl.SSLCertVerificationError(ssl.SSL_ERROR_SSL, message)


class Tls:
    def __init__(self, ca: str, certificate: str, key: str) -> None:
        if bool(certificate) != bool(key):
            raise invalid("certificate" if key else "key", "is missing; set both the certificate and its key")
        self._ca, self._certificate, self._key = ca, certificate, key
        self._context = self._load()

    def context(self) -> ssl.SSLContext:
        """Reads the files again. In the middle of a rotation, the last valid ones apply."""
        with suppress(InvalidArgumentError):
            self._context = self._load()
        return self._context

    def _load(self) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.set_alpn_protocols(["h2"])
        try:
            if self._ca:
                context.load_verify_locations(cadata=_pem("ca", self._ca))
                context.check_hostname, context.sslobject_class = False, _MemberConnection
            else:
                context.load_default_certs()
        except OSError as error:
            raise invalid("ca", f"is invalid ({error}); use the ca.crt of the cluster") from None
        try:
            if self._key:
                self._load_identity(context)
        except OSError as error:
            raise invalid("certificate", f"cannot be loaded ({error}); it needs its own, unencrypted key") from None
        return context

    def _load_identity(self, context: ssl.SSLContext) -> None:
        text = f"{_pem('key', self._key)}\n{_pem('certificate', self._certificate)}"
        # The empty password keeps OpenSSL from prompting.
        if _PEM not in self._certificate + self._key:
            context.load_cert_chain(self._certificate, self._key, password="")
            return
        # The ssl module loads keys only from files.
        with tempfile.TemporaryDirectory() as directory:
            path = Path(directory, "identity.pem")
            path.write_text(text)
            context.load_cert_chain(path, password="")


class Token:
    def __init__(self, text: str | None, file: StrPath | None) -> None:
        if text and file:
            raise invalid("token_file", "must not be given together with token")
        if text is None and file is None:
            text, file = option(None, "TOKEN"), option(None, "TOKEN_FILE")
        self._file = os.fspath(file or "")
        self._text = text or ""
        if self._file or self._text:
            self._load()

    def get(self) -> str:
        """Reads the file again. In the middle of a rotation, the last valid token applies."""
        if self._file:
            with suppress(InvalidArgumentError):
                self._load()
        return self._text

    def _load(self) -> None:
        text = _read("token_file", self._file).strip() if self._file else self._text
        if not re.fullmatch(r"[!-~]+", text):
            raise invalid("token_file" if self._file else "token", "must contain one token, without spaces")
        self._text = text
