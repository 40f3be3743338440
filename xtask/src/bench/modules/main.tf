# The calls of main.pkl, in one root.

provider "aws" {
  region                  = "us-east-1"
  skip_metadata_api_check = true
  s3_use_path_style       = true
}

module "network" {
  source          = "./modules/terraform-aws-vpc"
  name            = "shop"
  cidr            = "10.0.0.0/16"
  azs             = ["us-east-1a"]
  private_subnets = ["10.0.1.0/24"]
}

module "web" {
  source              = "./modules/terraform-aws-security-group"
  name                = "web"
  vpc_id              = module.network.vpc_id
  ingress_cidr_blocks = ["10.0.0.0/16"]
  ingress_rules       = ["https-443-tcp"]
}

module "assets" {
  source        = "./modules/terraform-aws-s3-bucket"
  bucket_prefix = "assets-"
}

module "app" {
  source = "./modules/terraform-aws-iam/modules/iam-role"
  name   = "app"
  trust_policy_permissions = {
    Lambda = {
      actions    = ["sts:AssumeRole"]
      principals = [{ type = "Service", identifiers = ["lambda.amazonaws.com"] }]
    }
  }
}

module "jobs" {
  source = "./modules/terraform-aws-sqs"
  name   = "jobs"
}
