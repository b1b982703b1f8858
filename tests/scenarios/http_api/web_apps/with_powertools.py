"""A function with the resolver of Powertools for AWS Lambda."""

from aws_lambda_powertools.event_handler import APIGatewayHttpResolver, Response
from aws_lambda_powertools.shared.cookies import Cookie

app = APIGatewayHttpResolver()
handler = app.resolve


@app.put("/pets/<number>")
def put(number: str) -> Response:
    event = app.current_event
    pet = {"id": number, **event.query_string_parameters, **event.json_body}
    return Response(201, "application/json", pet, cookies=[Cookie("a", "1"), Cookie("b", "2")])
