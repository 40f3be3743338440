# A firewall that admits each subnet of the environment's network.

terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws", version = "6.46.0" }
  }
}

variable "stage" { type = string }

provider "aws" {
  region                  = "us-east-1"
  access_key              = "test"
  secret_key              = "test"
  skip_metadata_api_check = true
}

data "terraform_remote_state" "network" {
  backend   = "local"
  workspace = var.stage
  config    = { workspace_dir = "../network/terraform.tfstate.d" }
}

resource "aws_security_group" "app" {
  name   = "app"
  vpc_id = data.terraform_remote_state.network.outputs.vpc_id
  ingress {
    protocol    = "tcp"
    from_port   = 443
    to_port     = 443
    cidr_blocks = data.terraform_remote_state.network.outputs.ranges
  }
}
