"""The reference workload for pyinfra."""

import os

from pyinfra.operations import apt, crontab, files, server, systemd

VALUES = {"mesos_cluster_name": "MesosCluster", "zookeeper_ip": "198.18.0.11", "rev": os.environ.get("REV", "1")}

apt.packages(packages=["sudo", "cron", "procps"])
server.user(user="mesos", system=True, shell="/usr/sbin/nologin")
for path in ["/etc/mesos", "/etc/mesos-slave", "/etc/mesos-slave/attributes", "/var/lib/mesos", "/var/log/mesos"]:
    files.directory(path=path, user="mesos", mode="755")
flags = [
    files.template(src="templates/flag.j2", dest=f"/etc/mesos-slave/flag{item}", mode="644", item=item, **VALUES)
    for item in range(50)
]
files.template(src="templates/unit.j2", dest="/etc/systemd/system/mesos-slave.service", **VALUES)
systemd.service(service="mesos-slave.service", running=True, enabled=True, daemon_reload=True)
systemd.service(service="mesos-slave.service", restarted=True, _if=lambda: any(flag.did_change() for flag in flags))
crontab.crontab(command="/bin/true", cron_name="bridge", minute="*")
