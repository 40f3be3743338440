terraform {
  required_providers {
    random = { source = "registry.terraform.io/hashicorp/random" }
  }
}

variable "size" { type = number }

variable "token" {
  sensitive = true
  default   = "unset"
}

resource "random_pet" "name" {
  length = var.size
  prefix = terraform.workspace
}

output "size" { value = random_pet.name.length }

output "token" {
  value     = var.token
  sensitive = true
}
