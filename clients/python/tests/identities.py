"""Certificates with SPIFFE IDs, instances that have them, and a member that changes rules."""

import socket
import ssl
import tempfile
import threading
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from backend import Backend
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from scripted import Call, Cluster, header, target, until
from trustme import CA

from rollcall_client import _wire as wire

ROOT, OTHER_ROOT = CA(), CA()
OPEN, REPORT, ENFORCE = wire.CALLER_MODE_OPEN, wire.CALLER_MODE_REPORT, wire.CALLER_MODE_ENFORCE
_PEM = serialization.Encoding.PEM


def spiffe(service: str) -> str:
    return f"spiffe://rollcall/ns/default/sa/{service}"


def issue(*services: str, root: CA = ROOT, days: int = 1, pkcs1: bool = False) -> tuple[bytes, bytes]:
    """Returns a chain and its key. As with SPIRE, the subject is empty and an intermediate signs."""
    issuer, now = root.create_child_ca(), datetime.now(UTC)
    signer: Any = serialization.load_pem_private_key(issuer.private_key_pem.bytes(), None)
    key = rsa.generate_private_key(65537, 2048) if pkcs1 else ec.generate_private_key(ec.SECP256R1())
    names = [*map(x509.UniformResourceIdentifier, map(spiffe, services)), x509.DNSName(f"{services[0]}.svc")]
    certificate = (
        x509.CertificateBuilder(serial_number=x509.random_serial_number(), public_key=key.public_key())
        .issuer_name(x509.load_pem_x509_certificate(issuer.cert_pem.bytes()).subject)
        .subject_name(x509.Name([]))
        .not_valid_before(now - timedelta(days=2))
        .not_valid_after(now + timedelta(days=days))
        .add_extension(x509.SubjectAlternativeName(names), critical=True)
        .sign(signer, hashes.SHA256())
    )
    form = serialization.PrivateFormat.TraditionalOpenSSL if pkcs1 else serialization.PrivateFormat.PKCS8
    return (
        certificate.public_bytes(_PEM) + issuer.cert_pem.bytes(),
        key.private_bytes(_PEM, form, serialization.NoEncryption()),
    )


def replace(path: Path, *contents: bytes) -> None:
    path.with_suffix(".new").write_bytes(b"".join(contents))
    path.with_suffix(".new").replace(path)


class Relay(Backend):
    """Accepts plaintext and mutual TLS on one port, and records the caller of each open connection."""

    def __init__(self, *identity: bytes) -> None:
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        with tempfile.NamedTemporaryFile() as file:
            Path(file.name).write_bytes(b"".join(identity))
            self._context.load_cert_chain(file.name)
        self._context.verify_mode = ssl.CERT_REQUIRED
        self._context.set_alpn_protocols(["h2", "http/1.1"])
        self._context.sni_callback = lambda _, name, __: self.names.add(name)
        ROOT.configure_trust(self._context)
        self.names: set[str | None] = set()
        self.protocols: set[str | None] = set()
        self.callers: dict[int, str] = {}
        self.open: set[int] = set()
        super().__init__()

    def finish_request(self, request: Any, client_address: Any) -> None:
        port = client_address[1]
        self.open.add(port)
        with suppress(OSError):
            self.callers[port] = "plaintext"
            if request.recv(1, socket.MSG_PEEK) == b"\x16":
                request = self._context.wrap_socket(request, server_side=True)
                self.callers[port] = request.getpeercert()["subjectAltName"][0][1].rpartition("/")[2]
                self.protocols.add(request.selected_alpn_protocol())
            with request:
                super().finish_request(request, client_address)
        self.open.discard(port)

    def caller(self, response: Any) -> str:
        return self.callers[int(response.headers["Client-Port"])]


class Rules:
    """Gives all services the same ports, which calls try in order, and a rule of the same mode."""

    def __init__(self, cluster: Cluster, revision: int = 0) -> None:
        self._follows: list[tuple[Call, Any]] = []
        self._sequence = revision
        self._acks: set[tuple[int, int]] = set()
        cluster.automatic["Follow"] = lambda call: threading.Thread(target=self._read, args=[call], daemon=True).start()

    def set(self, mode: Any, *ports: int, cluster: str = "one") -> None:
        """Returns once the client has acknowledged the change."""
        self._state = mode, ports, cluster
        self._sequence += 1
        for call, request in self._follows:
            self._answer(call, request)
        until(lambda: all((each.follow_id, self._sequence) in self._acks for _, each in self._follows))

    def _read(self, call: Call) -> None:
        while True:
            until(lambda: call.input_ended or not call.requests.empty())
            if call.input_ended:
                return
            if (request := call.take()).HasField("open"):
                self._follows.append((call, request))
                self._answer(call, request)
            self._acks.add((request.follow_id, request.ack))

    def _answer(self, call: Call, request: Any) -> None:
        (mode, ports, cluster), service = self._state, request.open.query.service
        rule = wire.CallerRule(mode=mode, identity=spiffe(service), server_name=f"{service}.svc", cluster_id=cluster)
        call.send(
            follow_id=request.follow_id,
            sequence=self._sequence,
            header=header(self._sequence, cluster),
            targets=[target(f"i{index}", port, priority=index) for index, port in enumerate(ports)],
            rule=None if mode is None else rule,
        )
