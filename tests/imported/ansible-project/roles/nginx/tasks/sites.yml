- name: Configure the sites
  ansible.builtin.template:
    src: site.conf.j2
    dest: /etc/nginx/conf.d/{{ item }}.conf
  loop: "{{ nginx_sites }}"
