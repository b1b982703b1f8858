"""A portal sells a plan that counts units."""

import re

from billing import Billing
from consoles import Visitor, words
from plans import make_plan
from portal_accounts import Store


def test_pages_events_and_exports_show_units(one):
    store, client = Store(one), one.client()
    arn = f"arn:aws:apigateway:us-east-1::/restapis/{store.api}"
    client.tag_resource(resourceArn=arn, tags={"turnpike:cost:GET /pets": "40"})
    client.create_deployment(restApiId=store.api, stageName="prod")
    quota, tags = {"limit": 100, "period": "MONTH"}, {"turnpike:counts": "units"}
    plan = make_plan(client, store.api, quota=quota, tags=tags)
    assert store.admin("PUT", f"offers/{plan}")["counts"] == "units"
    customer = store.customer()
    assert "100 units" in words(customer.get("/account/plans").text)
    with Billing(store) as billing:
        customer.act(f"/account/plans/{plan}/subscribe")
        assert billing.expect("subscription.activated")["plan"]["counts"] == "units"
        key = customer.value(customer.keys()[0])
        assert [store.call(key) for _ in range(3)] == [200, 200, 429]
        data = billing.expect("quota.threshold_reached")
        assert (data["used"], data["plan"]["counts"]) == (80, "units")
    assert re.search(r"Units used\D* 80 ", words(customer.get("/account").text))
    names, row = one.command("portal", "usage", store.portal.id, "--output", "csv").stdout.split(
        "\n"
    )[:2]
    row = dict(zip(names.split(","), row.split(","), strict=True))
    assert (row["requests"], row["units"]) == ("", "80")
    console = Visitor(one).as_root()
    assert "Units per day" in words(console.page(f"/plans/{plan}/usage"))
    assert "GET /pets 40" in words(console.page(f"/restapis/{store.api}/settings"))
