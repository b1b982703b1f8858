# A pool behind an HTTP API, with each resource and data source of load balancers.

variable "changed" {
  type    = bool
  default = false
}

locals {
  port = tonumber(split(":", var.backend)[1])
}

# It stays unchanged: the provider would sleep for 30 seconds after any update.
resource "aws_lb" "shop" {
  name            = "shop"
  internal        = true
  subnets         = ["subnet-1", "subnet-2"]
  security_groups = ["sg-1"]
  idle_timeout    = 30
}

resource "aws_lb_target_group" "shop" {
  name                          = "shop"
  protocol                      = "HTTP"
  port                          = local.port
  target_type                   = "ip"
  vpc_id                        = "vpc-1"
  deregistration_delay          = var.changed ? 0 : 10
  slow_start                    = var.changed ? 0 : 30
  load_balancing_algorithm_type = var.changed ? "least_outstanding_requests" : "round_robin"
  tags                          = var.changed ? { team = "blue", "turnpike:pool:retries" = "2" } : { draft = "yes" }
  health_check {
    path     = var.changed ? "/up" : "/"
    matcher  = "200-299"
    interval = 10
  }
}

resource "aws_lb_target_group" "spare" {
  name     = "spare"
  protocol = "HTTPS"
  port     = local.port
  vpc_id   = "vpc-1"
}

resource "aws_lb_target_group_attachment" "shop" {
  target_group_arn = aws_lb_target_group.shop.arn
  target_id        = var.changed ? "localhost" : "127.0.0.1"
}

resource "aws_lb_listener" "shop" {
  load_balancer_arn = aws_lb.shop.arn
  port              = var.changed ? 8080 : 80
  default_action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.shop.arn
  }
}

resource "aws_lb_listener" "secure" {
  load_balancer_arn = aws_lb.shop.arn
  port              = 443
  protocol          = "HTTPS"
  certificate_arn   = "arn:aws:acm:us-east-1:000000000000:certificate/first"
  default_action {
    type = "redirect"
    redirect {
      status_code = "HTTP_302"
      host        = "www.#{host}"
    }
  }
}

resource "aws_lb_listener_rule" "closed" {
  listener_arn = aws_lb_listener.shop.arn
  priority     = var.changed ? 7 : 5
  condition {
    path_pattern {
      values = ["*/closed"]
    }
  }
  action {
    type = "fixed-response"
    fixed_response {
      status_code  = var.changed ? "410" : "403"
      content_type = "text/plain"
      message_body = "closed"
    }
  }
}

resource "aws_lb_listener_rule" "split" {
  listener_arn = aws_lb_listener.secure.arn
  condition {
    host_header {
      values = ["*.example.com"]
    }
  }
  condition {
    http_header {
      http_header_name = "X-Team"
      values           = ["blue"]
    }
  }
  condition {
    http_request_method {
      values = ["GET"]
    }
  }
  condition {
    query_string {
      value = "beta"
    }
  }
  condition {
    source_ip {
      values = ["10.0.0.0/8"]
    }
  }
  action {
    type = "forward"
    forward {
      target_group {
        arn    = aws_lb_target_group.shop.arn
        weight = 90
      }
      target_group {
        arn    = aws_lb_target_group.spare.arn
        weight = var.changed ? 0 : 10
      }
    }
  }
}

resource "aws_lb" "plain" {
  name               = "plain"
  load_balancer_type = "network"
  subnet_mapping {
    subnet_id            = "subnet-1"
    private_ipv4_address = "10.0.1.15"
  }
}

resource "aws_lb_target_group" "plain" {
  name     = "plain"
  protocol = "TCP"
  port     = local.port
  vpc_id   = "vpc-1"
}

resource "aws_lb_target_group_attachment" "plain" {
  target_group_arn = aws_lb_target_group.plain.arn
  target_id        = "127.0.0.1"
  port             = local.port
}

resource "aws_lb_listener" "plain" {
  load_balancer_arn = aws_lb.plain.arn
  port              = 80
  protocol          = "TCP"
  default_action {
    type             = "forward"
    target_group_arn = aws_lb_target_group.plain.arn
  }
}

resource "aws_apigatewayv2_api" "shop" {
  name          = "pooled"
  protocol_type = "HTTP"
}

resource "aws_apigatewayv2_integration" "shop" {
  api_id             = aws_apigatewayv2_api.shop.id
  integration_type   = "HTTP_PROXY"
  integration_method = "ANY"
  integration_uri    = aws_lb_listener.shop.arn
}

resource "aws_apigatewayv2_route" "shop" {
  api_id    = aws_apigatewayv2_api.shop.id
  route_key = "$default"
  target    = "integrations/${aws_apigatewayv2_integration.shop.id}"
}

resource "aws_apigatewayv2_stage" "shop" {
  api_id      = aws_apigatewayv2_api.shop.id
  name        = "live"
  auto_deploy = true
}

data "aws_lb" "shop" {
  name = aws_lb.shop.name
}

data "aws_lb_target_group" "shop" {
  arn = aws_lb_target_group.shop.arn
}

data "aws_lb_listener" "secure" {
  load_balancer_arn = aws_lb_listener.secure.load_balancer_arn
  port              = 443
}

data "aws_lb_listener_rule" "closed" {
  arn = aws_lb_listener_rule.closed.arn
}

output "api" {
  value = aws_apigatewayv2_api.shop.id
}

output "read" {
  value = [
    data.aws_lb.shop.dns_name,
    data.aws_lb_target_group.shop.deregistration_delay,
    data.aws_lb_listener.secure.protocol,
    tostring(data.aws_lb_listener_rule.closed.priority),
  ]
}
