- include_role: {name: listener}
  vars: {bind: 127.0.0.1}
- include_role: {name: listener, tasks_from: other}
  when: wants_debug
- import_role: {name: imported}
  vars: {flavor: passed}
- template: {src: values.j2, dest: /etc/wrapper}
