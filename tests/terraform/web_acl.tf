# A web ACL with everything that it can reference, in front of a REST API.

variable "blocked" {
  default = "192.0.2.0/24"
}

resource "aws_api_gateway_rest_api" "shop" {
  name = "protected"
  body = jsonencode({
    openapi = "3.0.1"
    info    = { title = "protected", version = "1" }
    paths = { "/items" = { get = { x-amazon-apigateway-integration = {
      type = "http_proxy", httpMethod = "GET", uri = "http://${var.backend}/items"
    } } } }
  })
}

resource "aws_api_gateway_deployment" "shop" {
  rest_api_id = aws_api_gateway_rest_api.shop.id
}

resource "aws_api_gateway_stage" "live" {
  rest_api_id   = aws_api_gateway_rest_api.shop.id
  deployment_id = aws_api_gateway_deployment.shop.id
  stage_name    = "live"
}

resource "aws_wafv2_ip_set" "blocked" {
  name               = "blocked"
  scope              = "REGIONAL"
  ip_address_version = "IPV4"
  addresses          = [var.blocked]
  tags               = { blocked = var.blocked }
}

resource "aws_wafv2_regex_pattern_set" "agents" {
  name        = "agents"
  scope       = "REGIONAL"
  description = "Not ${var.blocked}"
  regular_expression {
    regex_string = "^scanner/"
  }
}

resource "aws_wafv2_rule_group" "shared" {
  name        = "shared"
  scope       = "REGIONAL"
  description = "Not ${var.blocked}"
  capacity    = 50
  rule {
    name     = "agents"
    priority = 1
    action {
      block {}
    }
    statement {
      regex_pattern_set_reference_statement {
        arn = aws_wafv2_regex_pattern_set.agents.arn
        field_to_match {
          single_header {
            name = "user-agent"
          }
        }
        text_transformation {
          priority = 0
          type     = "LOWERCASE"
        }
      }
    }
    visibility_config {
      cloudwatch_metrics_enabled = false
      metric_name                = "agents"
      sampled_requests_enabled   = false
    }
  }
  visibility_config {
    cloudwatch_metrics_enabled = false
    metric_name                = "shared"
    sampled_requests_enabled   = false
  }
}

resource "aws_wafv2_web_acl" "shop" {
  name        = "shop"
  scope       = "REGIONAL"
  description = "Not ${var.blocked}"
  default_action {
    allow {}
  }
  custom_response_body {
    key          = "slow"
    content      = "Slow down."
    content_type = "TEXT_PLAIN"
  }
  rule {
    name     = "blocked"
    priority = 1
    action {
      block {}
    }
    statement {
      ip_set_reference_statement {
        arn = aws_wafv2_ip_set.blocked.arn
      }
    }
    visibility_config {
      cloudwatch_metrics_enabled = true
      metric_name                = "blocked"
      sampled_requests_enabled   = true
    }
  }
  rule {
    name     = "core"
    priority = 20
    override_action {
      none {}
    }
    statement {
      managed_rule_group_statement {
        vendor_name = "AWS"
        name        = "AWSManagedRulesCommonRuleSet"
        rule_action_override {
          name = "SizeRestrictions_BODY"
          action_to_use {
            count {}
          }
        }
      }
    }
    visibility_config {
      cloudwatch_metrics_enabled = false
      metric_name                = "core"
      sampled_requests_enabled   = false
    }
  }
  rule {
    name     = "shared"
    priority = 2
    override_action {
      none {}
    }
    statement {
      rule_group_reference_statement {
        arn = aws_wafv2_rule_group.shared.arn
      }
    }
    visibility_config {
      cloudwatch_metrics_enabled = false
      metric_name                = "shared"
      sampled_requests_enabled   = false
    }
  }
  rule {
    name     = "rate"
    priority = 3
    action {
      block {
        custom_response {
          response_code            = 429
          custom_response_body_key = "slow"
        }
      }
    }
    statement {
      rate_based_statement {
        limit = 100
      }
    }
    visibility_config {
      cloudwatch_metrics_enabled = false
      metric_name                = "rate"
      sampled_requests_enabled   = false
    }
  }
  visibility_config {
    cloudwatch_metrics_enabled = true
    metric_name                = "shop"
    sampled_requests_enabled   = true
  }
}

resource "aws_wafv2_web_acl_association" "live" {
  resource_arn = aws_api_gateway_stage.live.arn
  web_acl_arn  = aws_wafv2_web_acl.shop.arn
}

output "api" {
  value = aws_api_gateway_rest_api.shop.id
}
