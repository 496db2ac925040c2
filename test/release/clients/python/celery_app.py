"""A worker that keeps sending itself a task, which prints a greeting."""

import threading
import time

import shop
from celery import Celery, platforms, signals

# Celery has Linux kill a worker whose parent ends. With this broker, the parent of
# a recycled worker is a thread that ends early in a warm shutdown.
platforms.set_pdeathsig = lambda _: None

app = Celery(broker="memory://")
app.conf.update(
    broker_transport_options={"polling_interval": 0.1},
    worker_enable_remote_control=False,
)


@app.task
def greet() -> None:
    print(shop.greet(shop.session))


@signals.worker_ready.connect
def begin(**_: object) -> None:
    def produce() -> None:
        while True:
            greet.delay()
            time.sleep(0.5)

    threading.Thread(target=produce, daemon=True).start()
