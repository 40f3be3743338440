terraform {
  required_providers {
    random = { source = "registry.terraform.io/hashicorp/random" }
    local  = { source = "registry.terraform.io/hashicorp/local" }
  }
}

variable "site" {
  description = "The site."
  type = object({
    title = string
    owner = optional(string)
    pages = optional(map(object({ size = optional(number, 1), tags = optional(set(string), []) })), { home = {} })
  })
  default = { title = "Old", pages = { about = { tags = ["b", "a"] } } }

  validation {
    condition     = can(regex("^[A-Z]", var.site.title)) && length(var.site.pages) <= var.limit
    error_message = "The title ${var.site.title} needs a capital."
  }
}

variable "limit" {
  type     = number
  default  = 3
  nullable = false
}

locals {
  settings = yamldecode(file("${path.module}/settings.yaml"))
}

resource "random_pet" "pet" { length = 3 }

resource "random_id" "deployment" {
  byte_length = 4
  keepers = merge(local.settings.keepers, {
    digest  = sha1(jsonencode([random_pet.pet.id, "<&>", local_file.page.content_md5]))
    short   = substr("pet-${random_pet.pet.id}", 2, 7)
    second  = element(split("-", random_pet.pet.id), 4)
    last    = element(split("-", random_pet.pet.id), -1)
    counted = element(["a", "b", "c"], 2 - var.limit)
    swapped = replace(random_pet.pet.id, "/^(\\w+)-(\\w+)/", "$2_$1")
    first   = regex("^(\\w+)", trimprefix("x${random_pet.pet.id}", "x"))[0]
    decoded = jsondecode(jsonencode({ a = urlencode("a ${random_pet.pet.id}") })).a
    looped  = "%{ for end in ["a", "b"] }${random_pet.pet.id}-${end}%{ if end == "a" },%{ endif }%{ endfor }"
    joined  = join("/", concat(slice(split("-", random_pet.pet.id), 1, 3), [format("%s%02d", random_pet.pet.id, 1)]))
    missing = try(split("-", random_pet.pet.id)[7], "none")
  })
}

resource "local_file" "page" {
  filename = "out/page.txt"
  content  = templatefile("${path.module}/page.tftpl", { site = var.site, pet = random_pet.pet.id })
}

resource "local_sensitive_file" "copy" {
  for_each = fileset(path.module, "files/**/*.txt")
  filename = "out/${filemd5(each.key)}"
  content  = file(each.key)
}

resource "local_file" "list" {
  filename = "out/list-${random_pet.pet.length * 2}.txt"
  content  = <<-EOT
    ${filebase64sha256("settings.yaml")} ${filebase64("settings.yaml")} ${fileexists("absent")}
    %{~ for name, port in local.settings.ports ~}
      ${name}: ${port / 2}%{ if port > 100 } (secure)%{ endif }
    %{~ endfor ~}

    by ${coalesce(var.site.owner, "nobody")}
  EOT
}

resource "local_file" "blank" {
  filename = "out/blank.txt"
  content  = <<-EOT
    ${random_pet.pet.id}
    
      
  
      end
  EOT
}

variable "mixed" {
  type    = map(any)
  default = { a = "x", b = 2 }
}

resource "local_file" "unified" {
  filename = "out/unified.txt"
  content = jsonencode([
    var.limit < 0 ? toset(["b", "a"]) : ["z", "y", "z"],
    var.limit > 0 ? [1] : ["a"],
    var.mixed,
    lookup(var.mixed, "absent", 5),
    try("by-${var.site.owner}", "by-nobody"),
  ])
}
