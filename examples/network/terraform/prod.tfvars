stage      = "prod"
cidr       = "10.2.0.0/16"
skip_zones = ["us-east-1e"]
