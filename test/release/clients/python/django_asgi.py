import os
import signal

import django_app  # noqa: F401 (configures Django)
import shop
from django.core.asgi import get_asgi_application

# uvicorn repeats the signal after its shutdown, and the test expects an exit code.
signal.signal(signal.SIGTERM, lambda *_: os._exit(143))
application = get_asgi_application()
shop.client.register_server("front", shop.port)
