import shop
from starlette.applications import Starlette
from starlette.responses import PlainTextResponse
from starlette.routing import Route

application = Starlette(
    routes=[Route("/", lambda _: PlainTextResponse(shop.greet(shop.http)), methods=["POST"])],
    lifespan=shop.client.lifespan("front", shop.port),
)
