level_1: roles/app/defaults/main
level_2: roles/app/defaults/main
shared: app
port: 80
app_workers: "{{ groups.web | length | doubled }}"
url: "http://{{ inventory_hostname }}:{{ port }}/{{ role_name }}"
mode: 0640
version: 8.10
is_on: yes
day: 2026-01-31
literal: !unsafe "{{ kept }}"
unread: "{{ undefined_name }}"
sites:
  shop: {workers: "{{ app_workers }}", tls: true, alias: null}
  blog: [1.5, "two"]
password: {mesos_iac.secret: {environment: PASSWORD}}
login: "app:{{ password }}"
