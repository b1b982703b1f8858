"""A FastAPI service whose OpenAPI 3.1 document AWS would reject for several reasons."""

import hashlib
from typing import Generic, Literal, TypeVar

from fastapi import Depends, FastAPI, UploadFile
from fastapi.security import APIKeyHeader, HTTPBearer
from pydantic import BaseModel, Field

T = TypeVar("T")
app = FastAPI(title="orders")


class Order(BaseModel):
    item: str
    kind: Literal["order"] = "order"
    count: int = Field(1, gt=0, lt=100)
    note: str | None = None
    position: tuple[float, float] | None = None


class Page(BaseModel, Generic[T]):
    items: list[T]


@app.get("/health")
def health():
    return "ok"


@app.get("/orders")
def orders(state: str) -> Page[Order]:
    return Page(items=[Order(item=state)])


@app.post("/orders")
def create(order: Order) -> Order:
    return order


@app.get("/orders/{order_id}")
def one(order_id: str):
    return order_id


@app.post("/orders/{id}/receipt")
async def upload(id: int, file: UploadFile):
    return [id, hashlib.sha256(await file.read()).hexdigest()]


@app.get("/key")
def key(value=Depends(APIKeyHeader(name="X-API-Key"))):  # noqa: B008
    return value


@app.get("/me")
def me(credentials=Depends(HTTPBearer())):  # noqa: B008
    return credentials.credentials
