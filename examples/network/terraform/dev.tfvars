stage      = "dev"
cidr       = "10.1.0.0/16"
skip_zones = ["us-east-1c", "us-east-1d", "us-east-1e", "us-east-1f"]
