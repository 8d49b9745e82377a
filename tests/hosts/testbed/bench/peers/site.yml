# The reference workload for Ansible.
- hosts: all
  vars: {mesos_cluster_name: MesosCluster, zookeeper_ip: 198.18.0.11}
  tasks:
    # The module `apt` would need python3-apt, which the test hosts lack.
    - command: dpkg --status sudo cron procps
      changed_when: false
    - user: {name: mesos, system: yes, shell: /usr/sbin/nologin}
    - file: {path: "{{ item }}", state: directory, owner: mesos, mode: "0755"}
      loop: [/etc/mesos, /etc/mesos-slave, /etc/mesos-slave/attributes, /var/lib/mesos, /var/log/mesos]
    - template: {src: flag.j2, dest: "/etc/mesos-slave/flag{{ item }}", mode: "0644"}
      loop: "{{ range(50)|list }}"
      notify: restart mesos-slave
    - template: {src: unit.j2, dest: /etc/systemd/system/mesos-slave.service}
      notify: restart mesos-slave
    - systemd: {name: mesos-slave, enabled: yes, state: started, daemon_reload: yes}
    - cron: {name: bridge, minute: "*", job: "/bin/true"}
  handlers:
    - name: restart mesos-slave
      systemd: {name: mesos-slave, state: restarted}
