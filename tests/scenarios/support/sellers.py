"""The customer's steps that the scenarios of the seller's tools need."""

import re
from urllib.parse import urlsplit

from portals import Visitor

PASSWORD = "correct horse battery"


def visitor(url: str) -> Visitor:
    """A visitor of the site at a URL. Its port is that of a listener on loopback."""
    parts = urlsplit(url)
    return Visitor(f"127.0.0.1:{parts.port}", parts.netloc)


def accept(invitation: str) -> Visitor:
    """Opens an invitation link and chooses a password."""
    customer = visitor(invitation)
    page = customer.submit(customer.get(invitation), "/invitation", {"password": PASSWORD})
    assert page.path.startswith("/account"), page.text
    return customer


def subscribe(customer: Visitor, plan: str) -> str:
    """Subscribes to the plan with this ID, or requests it. Returns the customer's first key."""
    page = customer.submit(customer.get("/account/plans"), f"/{plan}/subscribe")
    assert page.status == 200, page.text
    key = next(it for it in customer.get("/account/keys").links if it.startswith("/account/keys/"))
    return re.search(r'class="key-value">([^<]+)', customer.get(key).text)[1]
