# The provider of every configuration in this folder: the scenarios copy this file beside each.

terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }
}

provider "aws" {
  region                  = "us-east-1"
  skip_metadata_api_check = true
  endpoints {
    acm          = var.endpoint
    apigateway   = var.endpoint
    apigatewayv2 = var.endpoint
    cloudtrail   = var.endpoint
    cloudwatch   = var.endpoint
    ec2          = var.endpoint
    elbv2        = var.endpoint
    iam          = var.endpoint
    lambda       = var.endpoint
    logs         = var.endpoint
    sts          = var.endpoint
    wafv2        = var.endpoint
    xray         = var.endpoint
  }
  default_tags {
    tags = { owner = "scenarios" }
  }
}

variable "endpoint" {
  type = string
}

variable "backend" {
  type = string
}
