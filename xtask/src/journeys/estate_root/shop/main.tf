terraform {
  required_providers {
    vault = { source = "hashicorp/vault" }
  }
}

variable "vault_address" { type = string }
variable "database" { type = string }
variable "vault_token" {
  ephemeral = true
  sensitive = true
}

provider "vault" {
  address          = var.vault_address
  token            = var.vault_token
  skip_child_token = true
}

resource "vault_mount" "shop" {
  path        = "shop"
  type        = "kv"
  description = "Logins for ${var.database}"
}
