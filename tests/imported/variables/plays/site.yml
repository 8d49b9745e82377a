# The project for `tests/imported/templates/compare.py --project`. Each variable `upto_X` is set by X and by all weaker sources.
- name: Precedence
  hosts: db
  vars:
    upto_play: play
    upto_file: play
    upto_role_vars: play
    upto_use_vars: play
    upto_included: play
    upto_fact: play
    upto_parameter: play
  vars_files: [vars/levels.yml]
  pre_tasks:
    - template: {src: values.j2, dest: /etc/first}
  roles:
    - levels
    - role: levels
      vars: {upto_use_vars: use_vars, upto_parameter: use_vars}
      upto_parameter: parameter
    - setter
    - role: levels
      vars: {upto_included: use_vars, upto_fact: use_vars}
      upto_parameter: second
  post_tasks:
    - template: {src: values.j2, dest: /etc/last}

- name: Dependencies, a condition, and the same names in two roles
  hosts: web
  vars_files: [vars/local.yml]
  roles:
    - {role: debug, when: wants_debug}
    - {role: db, peers: "{{ groups.db | join(',') }}"}
    - {role: web, peers: "{{ groups.db | join(',') }}"}

- name: Included and imported roles
  hosts: web
  vars_files: [vars/public.yml]
  roles: [base, wrapper, base]
  tasks:
    - include_role: {name: levels}
      vars: {upto_role_vars: include, upto_fact: include}
    - import_role: {name: levels}
      vars: {upto_role_vars: import, upto_fact: import}
    - template: {src: values.j2, dest: /etc/after-includes}

- import_playbook: staged.yml
  vars: {stage: import}
  when: inventory_hostname != 'web-2'

- name: A fact keeps the value from its play
  hosts: all
  vars: {listen: early}
  tasks:
    - set_fact: {token: "{{ inventory_hostname }}-{{ listen }}"}
    - set_fact: {token: "{{ token }}-debug"}
      when: wants_debug
    - template: {src: peers.j2, dest: /etc/peers}

- name: Computed names, and facts of other hosts
  hosts: web
  vars: {listen: late}
  roles: [system]

- name: Differences that the import has to name
  hosts: db-1
  pre_tasks:
    - command: "true"
      register: probe
  roles:
    - incomplete
    - {role: checked, when: probe.rc == 0}
