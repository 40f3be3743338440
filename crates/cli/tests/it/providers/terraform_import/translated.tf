terraform {
  required_providers {
    random = { source = "registry.terraform.io/hashicorp/random" }
    local  = { source = "registry.terraform.io/hashicorp/local" }
  }
}

variable "pages" {
  description = "The title of each page."
  type        = map(string)
}

variable "token" {
  sensitive = true
  default   = "token-from-a-variable"
}

locals {
  name   = "site"
  ranges = [for index in range(2) : cidrsubnet("10.0.0.0/16", 8, index + 1)]
}

resource "random_password" "db" {
  count  = length(local.ranges)
  length = 16
  keepers = merge({ site = local.name }, {
    range = local.ranges[count.index]
    index = count.index
  })
}

resource "local_sensitive_file" "url" {
  filename = "out/url.txt"
  content  = "postgres://app:${random_password.db[1].result}@db/${local.name}"
  lifecycle { prevent_destroy = true }
}

resource "local_sensitive_file" "key" {
  filename = "out/key.txt"
  content  = "key-from-the-source"
}

resource "local_file" "token" {
  filename   = "out/token.txt"
  content    = "token=${var.token}"
  depends_on = [local_sensitive_file.key]
  lifecycle { ignore_changes = [file_permission] }
}

resource "local_file" "page" {
  for_each = var.pages
  filename = "out/${each.key}.html"
  content  = <<-HTML
    <h1 class="title">${each.value}</h1>
    <p>$${literal}</p>
  HTML
}

resource "local_file" "digest" {
  for_each = local_file.page
  filename = "out/${each.key}.md5"
  content  = uuidv5("dns", each.key)
}

module "notes" {
  source   = "./notes"
  for_each = toset(["a b", "c.d"])
  name     = each.key
}

module "index" {
  source = "./notes"
  name   = "index-${substr(sha512(local.name), 0, 4)}"
}

output "pages" { value = [for page in local_file.page : page.filename] }

output "password" {
  value     = random_password.db[0].result
  sensitive = true
}
