# Routes that are created concurrently, while their stage deploys every change.

resource "aws_apigatewayv2_api" "routes" {
  name          = "routes"
  protocol_type = "HTTP"
}

resource "aws_apigatewayv2_stage" "live" {
  api_id      = aws_apigatewayv2_api.routes.id
  name        = "live"
  auto_deploy = true
}

resource "aws_apigatewayv2_integration" "backend" {
  api_id             = aws_apigatewayv2_stage.live.api_id
  integration_type   = "HTTP_PROXY"
  integration_method = "GET"
  integration_uri    = "http://${var.backend}/"
}

resource "aws_apigatewayv2_route" "each" {
  count     = 100
  api_id    = aws_apigatewayv2_api.routes.id
  route_key = "GET /r${count.index}"
  target    = "integrations/${aws_apigatewayv2_integration.backend.id}"
}

output "api" {
  value = aws_apigatewayv2_api.routes.id
}
