import os

import httpx
import uvicorn
from fastapi import FastAPI
from fastapi.responses import PlainTextResponse

from rollcall_client import Client

service = os.getenv("ROLLCALL_SERVICE", "orders")
version = os.getenv("VERSION", "v1")
port = int(os.getenv("PORT", "8000"))
upstream = os.getenv("UPSTREAM")

client = Client()
settings = client.settings("shop/")
http = httpx.AsyncClient(transport=client.async_transport())
app = FastAPI(lifespan=client.lifespan(service, port, address="127.0.0.1", version=version))


@app.get("/", response_class=PlainTextResponse)
async def greet() -> str:
    text = f"{settings.get().get('greeting', 'hello')} from {service} {version}\n"
    if upstream:
        response = await http.get(f"http://{upstream}/")
        text += response.raise_for_status().text
    return text


if __name__ == "__main__":
    with client:
        uvicorn.run(app, host="127.0.0.1", port=port, access_log=False)
