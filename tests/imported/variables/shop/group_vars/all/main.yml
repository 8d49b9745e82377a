# The password of vault.yml is `example`.
domain: example.org
sites:
  shop:
    aliases: ["www.{{ domain }}"]
database:
  user: app
  password: "{{ vault_password }}"
  port: "{{ vault_port }}"
