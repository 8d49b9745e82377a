- include_vars: levels.yml
- set_fact:
    upto_fact: fact
    upto_parameter: fact
- template: {src: values.j2, dest: /etc/setter}
