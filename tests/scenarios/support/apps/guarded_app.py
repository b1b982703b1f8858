"""Flask and FastAPI applications whose handlers with `X-Secret` rely on a gateway's guard."""

import fastapi
import flask

GUARDED = ("/admin/users", "/reports/export", "/vault/{item}", "/getSecret")

wsgi, asgi = flask.Flask(__name__), fastapi.FastAPI()


def flask_secret(**_):
    return "secret", {"X-Secret": "yes"}


def fastapi_secret():
    return fastapi.Response("secret", headers={"X-Secret": "yes"})


for path in GUARDED:
    wsgi.add_url_rule(path.replace("{", "<").replace("}", ">"), path, flask_secret)
    asgi.get(path)(fastapi_secret)
wsgi.add_url_rule("/<path:rest>", "open", lambda rest: "open")
asgi.get("/{rest:path}")(lambda rest: "open")
