terraform {
  required_providers {
    random = { source = "registry.terraform.io/hashicorp/random" }
    local  = { source = "registry.terraform.io/hashicorp/local" }
  }
}

variable "names" { default = ["x", "y", "z"] }
variable "pets" { default = 1 }

variable "zones" {
  type    = set(string)
  default = ["b", "a"]
}

variable "site" {
  type    = object({ title = string, port = optional(number, 80), note = optional(string) })
  default = { title = "Old", port = 443, note = "old" }
}

resource "random_pet" "pet" { count = var.pets }

resource "local_file" "site" {
  filename = "out/site.txt"
  content  = jsonencode([var.zones, var.site.port, try(var.site.note, "unset"), try(random_pet.pet[0].id, "none")])
}

resource "local_file" "name" {
  count    = length(var.names)
  filename = "out/${var.names[count.index]}.txt"
  content  = uuidv5("dns", var.names[count.index])
}
