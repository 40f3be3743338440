terraform {
  required_providers {
    random = { source = "registry.terraform.io/hashicorp/random" }
    local  = { source = "registry.terraform.io/hashicorp/local" }
  }
}

variable "name" {}

resource "random_uuid" "id" {}

resource "local_file" "note" {
  filename = "out/${var.name}.txt"
  content  = "This is note ${random_uuid.id.result}.\n"
}
