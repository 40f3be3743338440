# A VPC with a subnet in each zone, and a policy that allows starting instances there.

terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}

variable "stage" { type = string }
variable "cidr" { type = string }
variable "skip_zones" { type = list(string) }

data "aws_availability_zones" "all" {
  exclude_names = var.skip_zones
}

resource "aws_vpc" "main" { cidr_block = var.cidr }

resource "aws_subnet" "zone" {
  for_each          = toset(data.aws_availability_zones.all.names)
  vpc_id            = aws_vpc.main.id
  availability_zone = each.key
  cidr_block        = cidrsubnet(var.cidr, 8, index(split("", "abcdefgh"), substr(each.key, -1, 1)))
}

resource "aws_iam_policy" "launch" {
  name = "${var.stage}-launch"
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [
      { Effect = "Allow", Action = "ec2:RunInstances", Resource = [for it in aws_subnet.zone : it.arn] }
    ]
  })
}

output "vpc_id" { value = aws_vpc.main.id }
output "subnets" { value = aws_subnet.zone }
