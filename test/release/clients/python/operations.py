"""Uses the operations that the scenarios do not cover."""

from queue import Queue

from rollcall_client import Client, Endpoint, HealthCheck, InvalidArgumentError

with Client(timeout=60) as client:
    port = client.instances("back")[0].endpoints[0].port
    changes = Queue()
    assert client.watch("web", metadata={"tier": "gold"}, on_change=changes.put).get() == []
    options = {"endpoints": [Endpoint("admin", port)], "check": HealthCheck("http", "/", endpoint="admin", host="web")}
    with client.register("web", port, version="2.1.0", status="starting", ttl=600, **options) as registration:
        assert [each.callable for each in client.instances("web", version_range="^2")] == [False]
        assert client.instances("web", version_range="^1") == []
        try:
            registration.update(tags=[""])
        except InvalidArgumentError:
            registration.update(status="up", metadata={"tier": "gold"})
        assert changes.get(timeout=60)[0].status == "up"
        assert client.pick("web", endpoint="admin", metadata={"tier": "gold"}).target.id == registration.id
    while changes.get(timeout=60):
        pass
    client.put_setting("web/size", "7")
    assert client.settings("web/").get() == {"size": "7"}
    assert client.delete_setting("web/size")
