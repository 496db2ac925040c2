"""The registered instances of a service."""

from collections.abc import Mapping
from dataclasses import dataclass

from . import _wire as wire
from ._config import Query, text
from ._members import Members
from ._spec import Endpoint, Status
from ._stream import Method

_DISCOVER = Method("/rollcall.v1.Registry/Discover", wire.DiscoverRequest, wire.DiscoverResponse)
_STATUSES: dict[int, Status] = {
    wire.INSTANCE_STATUS_UNSPECIFIED: "up",
    wire.INSTANCE_STATUS_STARTING: "starting",
    wire.INSTANCE_STATUS_UP: "up",
    wire.INSTANCE_STATUS_DRAINING: "draining",
}


@dataclass(frozen=True)
class Instance:
    """A registered instance. It is `callable` if it is up, is not drained, and has no failing check."""

    id: str
    endpoints: tuple[Endpoint, ...]
    version: str
    zone: str
    weight: int
    tags: tuple[str, ...]
    metadata: Mapping[str, str]
    status: Status
    callable: bool


def from_view(view: wire.InstanceView) -> Instance:
    spec, status = view.spec, _STATUSES.get(view.spec.status, "down")
    return Instance(
        id=spec.id,
        endpoints=tuple(Endpoint(each.name, each.port, each.protocol, each.address) for each in spec.endpoints),
        version=spec.version,
        zone=spec.locality.zone,
        weight=spec.weight if spec.HasField("weight") else 100,
        tags=tuple(spec.tags),
        metadata=dict(spec.metadata),
        status=status,
        callable=status == "up" and not view.condition.failure and not view.condition.HasField("drain"),
    )


async def discover(members: Members, service: str, query: Query) -> list[Instance]:
    request = wire.DiscoverRequest(namespace=query.namespace, service=text("service", service), filter=query.filter())
    found: list[Instance] = []
    while True:
        page = await members.call(_DISCOVER, request, f"list the instances of {service}")
        found += map(from_view, page.instances)
        if not page.next_page_token:
            return found
        request.page_token = page.next_page_token
