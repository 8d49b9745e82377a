- name: Databases
  hosts: db
  serial: 1
  roles:
    - common
    - acme.postgresql
