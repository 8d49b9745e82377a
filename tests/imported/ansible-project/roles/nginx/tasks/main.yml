- name: Install nginx
  ansible.builtin.apt:
    name: nginx

- name: Configure nginx
  template: src=nginx.conf.j2 dest=/etc/nginx/nginx.conf mode=0644
  notify: Reload nginx

- import_tasks: sites.yml
  when: nginx_sites | length > 0
