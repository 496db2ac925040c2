import shop
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import HttpRequest, HttpResponse
from django.urls import path

settings.configure(
    ALLOWED_HOSTS=["front", "127.0.0.1"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    ROOT_URLCONF=__name__,
)


def greet(_: HttpRequest) -> HttpResponse:
    text = shop.greet(shop.session)
    with connection.cursor() as cursor:  # Django rejects a query if it sees a running event loop.
        return HttpResponse(cursor.execute("SELECT %s", [text]).fetchone()[0])


urlpatterns = [path("", greet)]
application = get_wsgi_application()
