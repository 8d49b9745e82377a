"""The inventory of the comparison, and the facts of its hosts in the formats of both tools."""
import json

HOSTS = {"node1": "192.0.2.11", "node2": "192.0.2.12", "node3": "192.0.2.13"}
# Templates and variables are evaluated for this host.
SUBJECT = "node2"
# Each group has the subject. The orders differ from that of `all`, because roles pick their primary by position.
MEMBERS = [["node2", "node3", "node1"], ["node2", "node1"], ["node3", "node2"]]

# Ansible gathers these facts on every host, but `facts --save` does not.
ANSIBLE_ONLY_FACTS = {
    "local": {}, "virtualization_role": "guest", "virtualization_type": "kvm", "userspace_architecture": "x86_64",
    "userspace_bits": "64", "user_id": "root", "user_dir": "/root", "env": {"HOME": "/root", "USER": "root"},
    "lsb": {"id": "Debian", "codename": "bookworm", "release": "12", "major_release": "12"},
    "dns": {"nameservers": ["192.0.2.1"]}, "apparmor": {"status": "enabled"}, "fips": False,
    "date_time": {"date": "2025-01-01", "year": "2025", "epoch": "1735689600", "iso8601": "2025-01-01T00:00:00Z"},
}


def inventory(groups):
    lines = [f"{name} ansible_host={address} ansible_user=admin" for name, address in HOSTS.items()]
    for index, group in enumerate(groups):
        lines += ["", f"[{group}]", *MEMBERS[index % len(MEMBERS)]]
    return "\n".join([*lines, ""])


def saved_facts(name, hosts=HOSTS):
    """Returns the facts of a host as `facts --save` stores them."""
    link = {"mac": f"02:00:00:00:00:{int(hosts[name].split('.')[-1]) % 100:02}", "mtu": 1500}
    address = {"address": hosts[name], "prefix": 24}
    return {
        "hostname": name, "fqdn": f"{name}.example.org", "os": {"id": "debian", "version": "12"}, "os_release": "12.5",
        "os_codename": "bookworm", "arch": "x86_64", "kernel": "6.1.0-18-amd64", "processors": 4, "cores": 2,
        "sockets": 1, "memory_mib": 7940, "swap_mib": 0, "addresses": [hosts[name]],
        "interfaces": [{"name": "eth0", **link, "addresses": [address]}],
        "default_ipv4": {"interface": "eth0", **link, **address, "gateway": "192.0.2.1"}, "default_ipv6": None,
        "disks": [{"name": "sda", "path": "/dev/sda", "size_bytes": 2**34, "is_rotational": False, "is_system": True}],
        "mounts": [{"path": "/", "device": "/dev/sda1", "filesystem": "ext4"}], "selinux": "disabled",
        "python": "/usr/bin/python3.11", "python_version": "3.11.2",
    }


def facts_file():
    hosts = {name: saved_facts(name) for name in HOSTS}
    return json.dumps({"format": 1, "cluster": "comparison", "hosts": hosts}, indent=1)


def gathered_facts(name, hosts=HOSTS):
    """Returns the same facts as the module `setup` reports them."""
    link = {"macaddress": saved_facts(name, hosts)["default_ipv4"]["mac"], "mtu": 1500}
    address = {"address": hosts[name], "broadcast": "192.0.2.255", "netmask": "255.255.255.0", "network": "192.0.2.0",
               "prefix": "24"}
    facts = {
        "hostname": name, "nodename": name, "fqdn": f"{name}.example.org", "domain": "example.org",
        "architecture": "x86_64", "machine": "x86_64", "distribution": "Debian", "distribution_release": "bookworm",
        "distribution_version": "12.5", "distribution_major_version": "12", "os_family": "Debian", "system": "Linux",
        "python": {"version": {"major": 3, "minor": 11, "micro": 2}, "executable": "/usr/bin/python3.11"},
        "python_version": "3.11.2",
        "kernel": "6.1.0-18-amd64", "pkg_mgr": "apt", "service_mgr": "systemd", "memtotal_mb": 7940, "swaptotal_mb": 0,
        "processor_vcpus": 4, "processor_nproc": 4, "processor_cores": 2, "processor_count": 1,
        "processor_threads_per_core": 2, "all_ipv4_addresses": [hosts[name]], "all_ipv6_addresses": [],
        "interfaces": ["eth0"], "eth0": {"device": "eth0", **link, "ipv4": address},
        "default_ipv4": {"gateway": "192.0.2.1", "interface": "eth0", **address, **link}, "default_ipv6": {},
        "devices": {"sda": {"rotational": "0", "sectors": 2**25}}, "selinux": {"status": "disabled"},
        "mounts": [{"mount": "/", "device": "/dev/sda1", "fstype": "ext4"}],
    }
    return {f"ansible_{key}": value for key, value in (facts | ANSIBLE_ONLY_FACTS).items()}
