"""The description of an instance: its options, their validation, and their wire form."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal, TypedDict, get_args

from . import _limits as limits
from . import _wire as wire
from ._config import Config, integer, pairs, reject_unknown, seconds, text, texts
from ._errors import invalid

Status = Literal["starting", "up", "draining", "down"]
CheckKind = Literal["http", "tcp", "grpc"]


@dataclass(frozen=True)
class Endpoint:
    """A named port of an instance. `address` defaults to that of the instance."""

    name: str
    port: int
    protocol: str = "http"
    address: str = ""


@dataclass(frozen=True)
class HealthCheck:
    """A check by the members. It uses TLS if the endpoint's protocol is `https` or `grpcs`.

    Attributes:
        path: Only for `http`. Default: `/`.
        endpoint: The name of the endpoint to check.
        host: The header `Host`. Default: the endpoint's address.
        timeout: Default: 2 seconds, or `interval` if that is less.
    """

    kind: CheckKind
    path: str = ""
    endpoint: str = "main"
    host: str = ""
    interval: float = 10
    timeout: float | None = None


class InstanceChanges(TypedDict, total=False):
    """The keyword arguments that may change after the registration."""

    status: Status
    """Only `up`, the default, gets calls."""
    tags: Sequence[str]
    metadata: Mapping[str, str]
    weight: int
    """Relative to the other instances. Default: 100."""


class InstanceOptions(InstanceChanges, total=False):
    """The keyword arguments that describe a registered instance."""

    address: str
    """Where callers reach the instance. Default: the address that the member sees."""
    id: str
    """Default: the client's id, or else `address:port`."""
    protocol: str
    """Default: `http`."""
    version: str
    endpoints: Sequence[Endpoint]
    """Further endpoints. The first one has the name `main`."""
    check: HealthCheck
    ttl: float
    """Seconds for which the registration outlives a dead process. Default: 10."""


def describe(config: Config, service: str, port: int, options: InstanceOptions) -> tuple[wire.InstanceSpec, float]:
    """Returns the instance and its time to live."""
    reject_unknown(options, InstanceOptions.__optional_keys__)
    main = Endpoint("main", port, options.get("protocol", "http"), text("address", options.get("address", "")))
    more = options.get("endpoints", ())
    if not isinstance(more, Sequence) or not all(isinstance(each, Endpoint) for each in more):
        raise invalid("endpoints", "must be a list such as [Endpoint('admin', 9000)]")
    spec = wire.InstanceSpec(
        namespace=config.namespace,
        service=text("service", service),
        id=text("id", options.get("id", config.id)),
        endpoints=[_endpoint(each, main.address) for each in (main, *more)],
        version=text("version", options.get("version", "")),
        locality=wire.Locality(zone=config.zone) if config.zone else None,
        check=_check(options["check"], [main, *more]) if "check" in options else None,
        **wire_fields(options),
    )
    return spec, seconds("ttl", options.get("ttl", 10), limits.TTL_MIN, limits.TTL_MAX)


def wire_fields(changes: InstanceChanges) -> dict[str, Any]:
    fields: dict[str, Any] = {}
    if "status" in changes:
        fields["status"] = f"INSTANCE_STATUS_{_choice('status', changes['status'], get_args(Status))}"
    if "tags" in changes:
        fields["tags"] = texts("tags", changes["tags"], 64)
    if "metadata" in changes:
        fields["metadata"] = dict(pairs("metadata", changes["metadata"]))
    if "weight" in changes:
        fields["weight"] = integer("weight", changes["weight"], 0, 1_000_000)
    return fields


def changed(spec: wire.InstanceSpec, fields: Mapping[str, Any]) -> wire.InstanceSpec:
    return wire.InstanceSpec(**{**{field.name: value for field, value in spec.ListFields()}, **fields})


def _endpoint(endpoint: Endpoint, default_address: str) -> wire.Endpoint:
    if endpoint.address in ("0.0.0.0", "::"):
        raise invalid("address", "must not be a wildcard; give the address that callers use, or omit it")
    return wire.Endpoint(
        name=text("endpoints", endpoint.name),
        protocol=text("protocol", endpoint.protocol),
        address=text("address", endpoint.address or default_address),
        port=integer("port", endpoint.port, 1, 65_535),
    )


def _check(check: HealthCheck, endpoints: Sequence[Endpoint]) -> wire.HealthCheck:
    if not isinstance(check, HealthCheck):
        raise invalid("check", "must be a value such as HealthCheck('http', '/health')")
    protocols = {each.name: each.protocol for each in endpoints}
    _choice("check.endpoint", check.endpoint, list(protocols))
    return wire.HealthCheck(
        kind=f"CHECK_KIND_{_choice('check.kind', check.kind, get_args(CheckKind))}",
        path=text("check.path", check.path),
        endpoint=check.endpoint,
        host=text("check.host", check.host),
        tls=check.kind != "tcp" and protocols[check.endpoint] in ("https", "grpcs"),
        interval_ms=round(seconds("check.interval", check.interval, 1, 3_600) * 1000),
        timeout_ms=0 if check.timeout is None else round(seconds("check.timeout", check.timeout, 0.1, 60) * 1000),
    )


def _choice(field: str, value: str, allowed: Sequence[str]) -> str:
    """Returns the value as the end of a wire enum's name."""
    if value not in allowed:
        raise invalid(field, f"must be one of {', '.join(allowed)}, not {value!r}")
    return value.upper()
