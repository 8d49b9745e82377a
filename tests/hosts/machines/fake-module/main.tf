# A fake machine module: creates no machine, and returns the variable `input` as the machine's address.
variable "input" {}
variable "triggers_replace" {}

resource "terraform_data" "machine" {
  input            = var.input
  triggers_replace = var.triggers_replace
}

output "address" {
  value = terraform_data.machine.output
}
