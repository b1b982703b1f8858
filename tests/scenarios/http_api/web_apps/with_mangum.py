"""A Starlette application as a function."""

from mangum import Mangum
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import JSONResponse
from starlette.routing import Route


async def put(request: Request) -> JSONResponse:
    pet = {**request.path_params, **request.query_params, **await request.json()}
    response = JSONResponse(pet, 201)
    response.set_cookie("a", "1")
    response.set_cookie("b", "2")
    return response


handler = Mangum(Starlette(routes=[Route("/pets/{id}", put, methods=["PUT"])]))
