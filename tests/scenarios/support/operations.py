"""Operations of a service model, called by their names; and values that they are called with."""

import botocore.session
import pytest
from botocore.client import BaseClient
from botocore.exceptions import ClientError

CERTIFICATE = "arn:aws:acm:us-east-1:000000000000:certificate/11111111-2222-3333-4444-555555555555"
FUNCTION = "arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/arn:aws:lambda:us-east-1:000000000000:function:f/invocations"
COLORS = ("Accent", "Background", "ErrorValidation", "Header", "Navigation", "Text")
PORTAL = {
    "Authorization": {"None": {}},
    "EndpointConfiguration": {"None": {}},
    "PortalContent": {
        "DisplayName": "Shop",
        "Theme": {"CustomColors": {f"{name}Color": "#336699" for name in COLORS}},
    },
}


class Walk:
    """Calls operations by their names, each on the next node, and keeps what was called."""

    def __init__(self, turns):
        self.turns = turns
        self.called = set()

    def __call__(self, operation, **members):
        answer = getattr(self.turns, botocore.xform_name(operation))(**members)
        self.called.add(operation)
        return answer


def refusal(client: BaseClient, operation: str, **members: object) -> str:
    """Makes a call that must be refused; gives `STATUS MESSAGE`."""
    with pytest.raises(ClientError) as caught:
        getattr(client, botocore.xform_name(operation))(**members)
    response = caught.value.response
    return f"{response['ResponseMetadata']['HTTPStatusCode']} {response['Error']['Message']}"
