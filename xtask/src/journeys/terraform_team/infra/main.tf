terraform {
  required_providers {
    archive = { source = "hashicorp/archive", version = "2.7.1" }
    vault   = { source = "hashicorp/vault" }
  }
}

variable "address" {}
variable "token_ttl" { type = number }
variable "database_password" { sensitive = true }
variable "vault_token" {
  ephemeral = true
  sensitive = true
}

provider "vault" {
  address          = var.address
  token            = var.vault_token
  skip_child_token = true
}

resource "vault_mount" "shop" {
  path        = "shop"
  type        = "kv"
  description = "The shop in ${terraform.workspace}"
}

module "team" {
  source   = "../modules/team"
  for_each = toset(["web", "legacy"])
  name     = each.key
  mount    = vault_mount.shop.path
}

module "audit" {
  source = "git::file://AUDIT_REPOSITORY?ref=v1"
}

resource "vault_policy" "support" {
  name   = "support"
  policy = "path \"shop/tickets\" { capabilities = [\"read\"] }"
}

resource "vault_auth_backend" "approle" {
  type = "approle"
}

resource "vault_approle_auth_backend_role" "app" {
  backend        = vault_auth_backend.approle.path
  role_name      = "app"
  token_policies = [module.team["web"].policy]
  token_ttl      = var.token_ttl
}

check "tokens" {
  assert {
    condition     = var.token_ttl <= 3600
    error_message = "Tokens must expire within an hour."
  }
}

resource "vault_kv_secret" "database" {
  path      = "${vault_mount.shop.path}/database"
  data_json = jsonencode({ password = var.database_password })
}

data "archive_file" "function" {
  type        = "zip"
  source_dir  = "${path.module}/../function"
  output_path = "${path.module}/build/function.zip"
}

resource "terraform_data" "release" {
  triggers_replace = [data.archive_file.function.output_sha256]

  provisioner "local-exec" {
    command = "sh publish.sh ${data.archive_file.function.output_path}"
    environment = {
      URL         = "${var.address}/v1/${vault_mount.shop.path}/release"
      VAULT_TOKEN = var.vault_token
    }
  }
}

output "mount" { value = vault_mount.shop.path }
