# Sets up a test host with public roles, which are not part of this repository. ansible.tsv lists the result.
# All secrets are made up.
- hosts: all
  roles:
    - singleplatform-eng.users
    - geerlingguy.security
    - geerlingguy.nginx
    - geerlingguy.redis
    - geerlingguy.php
    - geerlingguy.postgresql
  vars:
    groups_to_create: [{ name: ops, gid: 3000 }]
    users:
      - username: maria
        name: Maria
        uid: 2001
        groups: [sudo, ops]
        password: $6$PLANTED$0123456789abcdef
        ssh_key: [ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB maria@example.org]
    security_ssh_permit_root_login: prohibit-password
    security_sudoers_passwordless: [maria]
    nginx_remove_default_vhost: true
    nginx_vhosts: [{ listen: "8080", server_name: shop.example.org, root: /var/www/html, index: index.nginx-debian.html }]
    redis_requirepass: PLANTED-redis-77
    php_enable_php_fpm: true
    php_enable_webserver: false
    php_packages: [php8.2-fpm, php8.2-cli, php8.2-opcache]
    postgresql_packages: [postgresql]
