- include_vars: "{{ ansible_os_family }}.yml"
- include_vars: "{{ item }}"
  with_first_found: ["{{ inventory_hostname }}.yml", fallback.yml]
- include_tasks: "setup-{{ ansible_os_family }}.yml"
- template: {src: item.j2, dest: /etc/system}
  loop: [{name: a, port: 1}, {name: "{{ package }}", port: 2}]
- template: {src: "{{ item }}.j2", dest: "/etc/{{ item }}"}
  loop: [values, peers]
