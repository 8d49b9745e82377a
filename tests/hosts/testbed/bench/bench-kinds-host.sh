#!/bin/bash
# Prepares a test host for the workloads of tests/clusters/kind_workload.rs. `bench.sh kinds` runs this script on the host.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive
mkdir -p /etc/bench /etc/docker /srv/bench /tmp/work
cd /tmp/work

# Docker turns IPv6 off for each container.
mount --bind /proc/sys/net /proc/sys/net && mount -o remount,bind,rw /proc/sys/net
# Test hosts have no kernel keyrings, no cgroup controllers and no writable /proc/sys. Configure Docker to need none of
# these.
echo '{"storage-driver": "vfs", "ip-forward": false, "iptables": false, "default-runtime": "lab",
    "runtimes": {"lab": {"path": "/usr/local/bin/runtime"}}}' >/etc/docker/daemon.json
install /dev/stdin /usr/local/bin/runtime <<'END'
#!/bin/sh
for word; do
    shift; set -- "$@" "$word"
    if [ "$word" = create ]; then set -- "$@" --no-new-keyring; sed -i 's/"sysctl":{[^}]*},//' config.json; fi
done
exec crun --cgroup-manager=disabled "$@"
END

apt-get install -y -qq --no-install-recommends busybox-static ca-certificates crun curl docker.io git kmod locales logrotate \
    mariadb-server netbase nftables npm postgresql python3-venv tzdata ufw
systemctl start docker mariadb postgresql

for n in {0..39}; do { echo '[main]' && printf 'setting_%s = default\n' {0..19}; } >"/etc/bench/edited-$n"; done
for n in {0..199}; do useradd --create-home "user$n"; done
cp /etc/services /etc/services.bench
for n in {0..239}; do mkdir "/srv/bench/tree-$n" && touch "/srv/bench/tree-$n/"{0..9}; done

git init -qb main /srv/origin
echo 1 >/srv/origin/version
git -C /srv/origin add version
git -C /srv/origin -c user.name=bench -c user.email=bench@example.org commit -qm first
systemd-run -q busybox httpd -f -p 127.0.0.1:8080 -h /srv/origin

tar -c /bin/busybox | docker import - localhost/bench:1

# Generate the pip and npm packages, and install them now with one command per tool. Leaving the installation to the
# first `apply` would take minutes longer.
python3 - <<'END'
import io, tarfile, zipfile
for n in range(400):
    with zipfile.ZipFile(f"lib{n}-1.0-py3-none-any.whl", "w") as wheel:
        info = f"lib{n}-1.0.dist-info/"
        wheel.writestr(f"lib{n}.py", "")
        wheel.writestr(info + "METADATA", f"Metadata-Version: 2.1\nName: lib{n}\nVersion: 1.0\n")
        wheel.writestr(info + "WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr(info + "RECORD", "".join(name + ",,\n" for name in wheel.namelist() + [info + "RECORD"]))
for n in range(75):
    with tarfile.open(f"lib{n}.tgz", "w:gz") as archive:
        manifest = f'{{"name": "lib{n}", "version": "1.0.0"}}'.encode()
        entry = tarfile.TarInfo("package/package.json")
        entry.size = len(manifest)
        archive.addfile(entry, io.BytesIO(manifest))
END
python3 -m venv /opt/bench
/opt/bench/bin/pip install -q --no-index --no-deps --no-compile ./*.whl
npm install --global --offline --no-audit ./*.tgz
