- name: Web servers
  hosts: web:&{{ env }}
  vars:
    site_name: "www.{{ domain }}"
  roles:
    - { role: nginx, nginx_port: 8080 }

- import_playbook: databases.yml
