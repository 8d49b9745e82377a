- name: Imported with variables and a condition
  hosts: all
  vars: {stage: play, owner: play}
  roles: [listener]
