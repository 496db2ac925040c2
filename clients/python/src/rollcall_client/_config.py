"""Options and their validation."""

import ipaddress
import re
from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass
from typing import NamedTuple, TypedDict

from . import _limits as limits
from . import _wire as wire
from ._credentials import Tls, Token
from ._errors import invalid

LOCAL_SERVERS = "127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420,127.0.0.1:7430"

_FORMATS = {
    "service": (re.compile(r"[a-z0-9._-]{1,128}"), "1 to 128 of a-z, 0-9, '-', '.' and '_'"),
    "namespace": (re.compile(r"[a-z0-9.-]{1,128}"), "1 to 128 of a-z, 0-9, '-' and '.'"),
    "id": (re.compile(r"[!#-.0-~]{0,256}"), "at most 256 printable ASCII characters, without spaces, '/' and '\"'"),
    "host_header": (re.compile(r"[A-Za-z0-9._:\[\]-]{0,260}"), "a host with an optional port, such as pay.example.com"),
    "server_name": (re.compile(r"(?:[A-Za-z0-9_-]{1,63}(?:\.|$)){0,127}"), "a host name, such as pay.example.com"),
    "name": (re.compile(r"[!-~]{1,512}"), "1 to 512 printable ASCII characters, without spaces"),
}
_TEXT = (re.compile(r"[^\ud800-\udfff]{0,8192}"), "a string of at most 8,192 characters")


class InstanceOptions(TypedDict, total=False):
    """The keyword arguments that describe a registered instance."""

    address: str
    """Where callers reach the instance. Default: the address that the member sees."""
    id: str
    """Default: the client's id, or else `address:port`."""
    protocol: str
    """Default: `http`."""
    version: str
    tags: Sequence[str]
    metadata: Mapping[str, str]
    weight: int
    """Relative to the other instances. Default: 100."""
    ttl: float
    """Seconds for which the registration outlives a dead process. Default: 10."""


class QueryOptions(TypedDict, total=False):
    """The keyword arguments that select the instances to call."""

    namespace: str
    """Default: the client's namespace."""
    tags: Sequence[str]
    """Only instances with all of these tags."""
    endpoint: str
    """Only endpoints with this name."""


class HttpOptions(QueryOptions, total=False):
    """The keyword arguments for HTTP calls."""

    host_header: str
    """Default: the service's name, or the host name with which the instance is registered."""
    server_name: str
    """The name that certificates must have. Default: the instance's address or the service's name."""


class Query(NamedTuple):
    namespace: str
    tags: tuple[str, ...]
    endpoint: str
    prefer: tuple[str, ...]


class Address(NamedTuple):
    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    @property
    def is_loopback(self) -> bool:
        try:
            return ipaddress.ip_address(self.host).is_loopback
        except ValueError:
            return self.host.lower() == "localhost"


def addresses(field: str, servers: str | Sequence[str]) -> list[Address]:
    found = []
    for server in servers.split(",") if isinstance(servers, str) else servers:
        match = re.fullmatch(r"(?:\[([\w:.%]+)\]|([\w.-]+)):(\d{1,5})", text(field, server).strip())
        if not match or not 0 < int(match[3]) <= 65_535:
            raise invalid(field, f"{server!r} is not an address; write host:port, such as 127.0.0.1:7400")
        found.append(Address(match[1] or match[2], int(match[3])))
    if not found:
        raise invalid(field, "is empty; write host:port, such as 127.0.0.1:7400")
    return list(dict.fromkeys(found))


def text(field: str, value: object) -> str:
    pattern, rule = _FORMATS.get(field, _TEXT)
    if not isinstance(value, str) or not pattern.fullmatch(value):
        raise invalid(field, f"must be {rule}, not {value!r:.100}")
    return value


def texts(field: str, values: Sequence[str], most: int) -> tuple[str, ...]:
    if isinstance(values, str) or not isinstance(values, Sequence | Set) or len(values) > most:
        raise invalid(field, f"must be a list of at most {most} strings")
    return tuple(text(field, value) for value in values)


def seconds(field: str, value: object, least: float, most: float) -> float:
    if not isinstance(value, int | float) or isinstance(value, bool) or not least <= value <= most:
        raise invalid(field, f"must be {least:g} to {most:g} seconds, not {value!r}")
    return value


def integer(field: str, value: object, least: int, most: int) -> int:
    if not isinstance(value, int) or isinstance(value, bool) or not least <= value <= most:
        raise invalid(field, f"must be an integer from {least} to {most}, not {value!r}")
    return value


def _reject_unknown(options: Mapping[str, object], known: Set[str]) -> None:
    if unknown := options.keys() - known:
        raise invalid(min(unknown), f"is not an option; use one of {', '.join(sorted(known))}")


@dataclass(frozen=True)
class Config:
    servers: list[Address]
    preferred: list[Address]
    namespace: str
    service: str
    id: str
    zone: str
    cache: str
    timeout: float
    tls: Tls | None
    token: Token

    def __post_init__(self) -> None:
        if len(self.zone.encode()) > 64:
            raise invalid("zone", "must have at most 64 bytes")
        remote = [address for address in self.servers + self.preferred if not address.is_loopback]
        if remote and not self.tls and self.token.get():
            raise invalid("servers", f"{remote[0]} would get the token in plaintext; set `ca` or ROLLCALL_CA")

    def start_delay(self, usual: float) -> float:
        """Shortens the wait for stale or cached data, so that it fits into a short timeout."""
        return usual * min(1, self.timeout / limits.SHORT_TIMEOUT)

    def query(self, options: QueryOptions, prefer: tuple[str, ...] = ()) -> Query:
        _reject_unknown(options, (HttpOptions if prefer else QueryOptions).__optional_keys__)
        return Query(
            text("namespace", options.get("namespace") or self.namespace),
            texts("tags", options.get("tags", ()), 16),
            text("endpoint", options.get("endpoint", "")),
            prefer,
        )

    def instance(self, service: str, port: int, options: InstanceOptions) -> tuple[wire.InstanceSpec, float]:
        """Returns the instance and its time to live."""
        _reject_unknown(options, InstanceOptions.__optional_keys__)
        metadata = options.get("metadata", {})
        if not isinstance(metadata, Mapping):
            raise invalid("metadata", "must be a dict of strings")
        endpoint = wire.Endpoint(
            name="main",
            protocol=text("protocol", options.get("protocol", "http")),
            address=text("address", options.get("address", "")),
            port=integer("port", port, 1, 65_535),
        )
        if endpoint.address in ("0.0.0.0", "::"):
            raise invalid("address", "must not be a wildcard; give the address that callers use, or omit it")
        spec = wire.InstanceSpec(
            namespace=self.namespace,
            service=text("service", service),
            id=text("id", options.get("id", self.id)),
            endpoints=[endpoint],
            version=text("version", options.get("version", "")),
            weight=integer("weight", options["weight"], 0, 1_000_000) if "weight" in options else None,
            tags=texts("tags", options.get("tags", ()), 64),
            metadata={text("metadata", key): text("metadata", value) for key, value in metadata.items()},
            locality=wire.Locality(zone=self.zone) if self.zone else None,
        )
        return spec, seconds("ttl", options.get("ttl", 10), limits.TTL_MIN, limits.TTL_MAX)
