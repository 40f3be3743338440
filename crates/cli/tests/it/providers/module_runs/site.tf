variable "pages" { type = map(string) }

variable "title" { type = string }

variable "token" {
  type      = string
  default   = "none"
  sensitive = true
}

# A shell command that runs after the pages are written.
variable "then" {
  type    = string
  default = "true"
}

resource "random_password" "key" {
  length  = 20
  special = false
}

resource "local_file" "page" {
  for_each = var.pages
  filename = "public/${each.key}.txt"
  content  = "${var.title}: ${each.value}"
}

resource "local_file" "token" {
  filename = "token.txt"
  content  = base64encode(var.token)
}

resource "terraform_data" "then" {
  depends_on = [local_file.page, local_file.token, random_password.key]

  provisioner "local-exec" {
    command     = var.then
    working_dir = path.cwd
  }
}

output "index" { value = local_file.page["index"].filename }

output "key" {
  value     = random_password.key.result
  sensitive = true
}
