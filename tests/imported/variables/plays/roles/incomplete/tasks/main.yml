- template: {src: values.j2, dest: /etc/with-vars}
  vars: {tls: true}
- template: {src: indented.j2, dest: /etc/indented, lstrip_blocks: true}
- template: {src: values.j2, dest: /etc/before}
- set_fact: {tls: late}
- template: {src: values.j2, dest: /etc/after}
