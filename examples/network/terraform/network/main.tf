# The network of one environment, which is a workspace.

terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws", version = "6.46.0" }
  }
}

variable "stage" { type = string }
variable "cidr" { type = string }
variable "skip_zones" { type = list(string) }

provider "aws" {
  region                  = "us-east-1"
  access_key              = "test"
  secret_key              = "test"
  skip_metadata_api_check = true
}

module "network" {
  source     = "../modules/network"
  stage      = var.stage
  cidr       = var.cidr
  skip_zones = var.skip_zones
}

output "vpc_id" { value = module.network.vpc_id }
output "ranges" { value = [for it in module.network.subnets : it.cidr_block] }
