import os

import shop
from flask import Flask

application = Flask(__name__)
application.post("/")(lambda: shop.greet(shop.http))

if os.getenv("REGISTER_IN_WORKERS"):
    shop.client.register_server("front", shop.port)
