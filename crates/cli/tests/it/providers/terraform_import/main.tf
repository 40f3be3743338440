terraform {
  required_providers {
    random = { source = "registry.terraform.io/hashicorp/random" }
    local  = { source = "registry.terraform.io/hashicorp/local" }
  }
}

variable "token" {
  sensitive = true
  default   = "token-from-a-variable"
}

resource "random_pet" "site" {}

resource "random_password" "db" {
  count  = 2
  length = 16
}

resource "local_sensitive_file" "password" {
  filename = "out/password.txt"
  content  = random_password.db[1].result
}

resource "local_sensitive_file" "key" {
  filename = "out/key.txt"
  content  = "key-from-the-source"
}

resource "local_file" "token" {
  filename   = "out/token.txt"
  content    = "token=${var.token}"
  depends_on = [local_sensitive_file.key]
}

resource "random_id" "spare" {
  byte_length = 4
  keepers     = { site = random_pet.site.id }
  lifecycle { create_before_destroy = true }
}

module "notes" {
  source   = "./notes"
  for_each = toset(["a b", "c.d"])
  name     = each.key
}

data "local_file" "source" { filename = "main.tf" }

resource "terraform_data" "marker" {}

output "site" { value = random_pet.site.id }

output "password" {
  value     = random_password.db[0].result
  sensitive = true
}
