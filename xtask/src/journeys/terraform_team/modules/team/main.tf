variable "name" {}
variable "mount" {}

resource "vault_policy" "this" {
  name   = "team-${var.name}"
  policy = "path \"${var.mount}/${var.name}/*\" { capabilities = [\"read\"] }"
}

output "policy" { value = vault_policy.this.name }
