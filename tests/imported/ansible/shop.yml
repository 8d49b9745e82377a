all:
  vars:
    ansible_user: deploy
    ansible_become_pass: hunter2
    shop_version: 1.10
    shop_url: "http://{{ inventory_hostname }}"
    shop_size: 1
  children:
    production:
      children:
        web:
          vars:
            shop_size: 2
            shop_db: { name: shop, password: hunter2, tls: false, replicas: [{ port: 5433, zone: null }] }
          hosts:
            web-1: { ansible_host: 203.0.113.1, ansible_port: 2222, shop_disks: [sda, sdb] }
            web-2: { shop_size: large, shop_disks: [], loop: yes }
        db:
          hosts:
            db-1: { shop_size: 3, ansible_connection: winrm }
