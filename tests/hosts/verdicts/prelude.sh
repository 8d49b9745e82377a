# shellcheck shell=sh
# Functions for the scripts of the stories.
set -e
cd /

# Unlike `!`, this stops a script with `set -e`.
not() { if "$@"; then echo "unexpected success: $*" >&2; exit 1; fi; }

packages() { dpkg -s "$@" >/dev/null 2>&1 || apt-get install -y -qq --no-install-recommends "$@" >/dev/null; }

pg() { runuser -u postgres -- psql -XqAt -v ON_ERROR_STOP=1 -d "${2:-postgres}" -c "$1"; }

my() { mysql -NBe "$1"; }

# usage: has_password USER PASSWORD
has_password() { printf '%s\0' "$2" | unix_chkpwd "$1" nonull; }

# Succeeds if PAM admits the account, as for a login with a key.
is_admitted() { su "$1" -s /bin/sh -c true; }

# usage: scripts PREPARATION SERVICE...
scripts() {
    preparation=$1
    shift
    for name; do
        echo "$preparation" >"/srv/$name.pre"
        echo 'exec sleep infinity' >"/srv/$name.main"
    done
}

# Writes a unit that runs /srv/NAME.main.
# usage: unit NAME SCRIPT [LINE...]
unit() {
    name=$1
    echo "$2" >"/srv/$name.main"
    shift 2
    printf '%s\n' '[Install]' WantedBy=multi-user.target '[Service]' "ExecStart=/bin/sh /srv/$name.main" "$@" >"/etc/systemd/system/$name.service"
    systemctl daemon-reload
}

# usage: await_restarts UNIT COUNT
await_restarts() { timeout 100 sh -c "until [ \$(systemctl show -P NRestarts $1) -ge $2 ]; do sleep 0.5; done"; }

# Writes three releases to /srv/vN, and packs them into /srv/vN.tar. The second one does not start.
releases() {
    for n in 1 2 3; do
        mkdir -p /srv/v$n/bin /srv/v$n/only-$n
        echo $n | tee /srv/v$n/conf >/srv/v$n/only-$n/file
        printf '#!/bin/sh\n[ %s != 2 ] && exec sleep 999%s\n' $n $n >/srv/v$n/bin/app
        chmod 755 /srv/v$n/bin/app
        tar -cf /srv/v$n.tar -C /srv/v$n .
    done
}

# Succeeds if a service runs that release, and no previous one is left.
# usage: runs SERVICE RELEASE
runs() {
    grep -qz "^999$2" "/proc/$(systemctl show -P MainPID "$1")/cmdline"
    test -z "$(find /opt /usr/local /var/cache /var/lib/mesos-iac -name '*.mesos-iac*~' -o -name 'release-*')"
}

# usage: wheel NAME VERSION [METADATA-LINE...]
wheel() {
    packages python3-venv
    mkdir -p /srv/wheels
    python3 - "$@" <<'END'
import sys, zipfile
name, version, *lines = sys.argv[1:]
with zipfile.ZipFile(f"/srv/wheels/{name}-{version}-py3-none-any.whl", "w") as wheel:
    info = f"{name}-{version}.dist-info/"
    wheel.writestr(f"{name}.py", "")
    wheel.writestr(info + "METADATA", "\n".join(["Metadata-Version: 2.1", f"Name: {name}", f"Version: {version}", *lines, ""]))
    wheel.writestr(info + "WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
    wheel.writestr(info + "RECORD", "".join(file + ",,\n" for file in wheel.namelist() + [info + "RECORD"]))
END
}

# usage: repository PATH BRANCH
repository() {
    packages git
    git init -qb "$2" "$1"
    git -C "$1" -c user.name=a -c user.email=a@example.org commit -qm first --allow-empty
}

# usage: commit PATH [OPTION...]
commit() {
    path=$1
    shift
    git -C "$path" -c user.name=a -c user.email=a@example.org commit -qm next --allow-empty "$@"
}

# Adds the release `backports` with version 99 of `hello` and `tree`. apt does not select it by itself.
backports() {
    mkdir -p /srv/backports /run/deb/DEBIAN
    for name in hello tree; do
        printf 'Package: %s\nVersion: 99\nArchitecture: all\nMaintainer: a\nDescription: a\n' $name >/run/deb/DEBIAN/control
        file=/srv/backports/$name.deb
        dpkg-deb -b /run/deb $file >&2
        cat /run/deb/DEBIAN/control
        printf 'Filename: %s.deb\nSize: %s\nSHA256: %.64s\n\n' $name "$(wc -c <$file)" "$(sha256sum $file)"
    done >/srv/backports/Packages
    printf 'Suite: backports\nNotAutomatic: yes\nDate: %s\nSHA256:\n %.64s %s Packages\n' "$(date -Ru)" \
        "$(sha256sum /srv/backports/Packages)" "$(wc -c </srv/backports/Packages)" >/srv/backports/Release
    echo 'deb [trusted=yes] file:/srv/backports ./' >/etc/apt/sources.list.d/backports.list
}

# Starts a server on 127.0.0.1:8003 that answers each search with one of Debian's keys.
key_server() {
    packages curl gnupg python3
    mkdir -p /srv/keys/pks
    gpg --no-default-keyring --keyring /usr/share/keyrings/debian-archive-bookworm-stable.gpg --export --armor >/srv/keys/pks/lookup
    systemd-run -q python3 -m http.server --bind 127.0.0.1 --directory /srv/keys 8003
    timeout 20 sh -c 'until curl -s http://127.0.0.1:8003/; do sleep 0.1; done'
}

authority() {
    packages ca-certificates openssl
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=corp -keyout /srv/ca.key -out /srv/ca.crt
}

# Starts a server on [::1]:8002 that answers with the path, and logs the requests to /run/requests.
serve_http() {
    packages curl perl
    : >/run/requests
    grep -q '^::1.*localhost' /etc/hosts || echo '::1 localhost' >>/etc/hosts
    cat >/run/server.pl <<'END'
use IO::Socket::IP;
my $server = IO::Socket::IP->new(LocalHost => "::1", LocalPort => 8002, Listen => 9, ReuseAddr => 1) or die;
while (my $client = $server->accept) {
    my $head = do { local $/ = "\r\n\r\n"; <$client> };
    read $client, my $body, $1 if $head =~ /Content-Length: (\d+)/i;
    open my $log, ">>", "/run/requests"; print $log $head; close $log;
    my ($path) = $head =~ m{^\w+ (\S+)};
    print $client $path =~ /redirect/ ? "HTTP/1.0 302 Found\r\nLocation: ../other/page\r\n\r\n"
        : "HTTP/1.0 200 OK\r\n\r\n" . ($path eq "/payload" ? "payload" : $path);
}
END
    systemctl -q is-active server || systemd-run -q --unit server perl /run/server.pl
    timeout 20 sh -c 'until curl -sg "http://[::1]:8002/"; do sleep 0.1; done'
}

start_podman() {
    packages podman crun
    printf '[storage]\ndriver="vfs"\nrunroot="/run/containers/storage"\ngraphroot="/var/lib/containers/storage"\n' >/etc/containers/storage.conf
    printf '[engine]\nruntime="crun"\ncgroup_manager="cgroupfs"\n' >/etc/containers/containers.conf
    systemctl start podman.socket
}

# Starts the servers that `databases.sh` has packed. Neither listens on the network.
start_new_databases() {
    tar -xf /var/tmp/databases.tar -C /
    prefix=$(cat /databases-prefix)
    ln -s "$prefix/mysql/bin/mysql" "$prefix/postgresql/bin/psql" /usr/local/bin
    useradd -m postgres
    runuser -u postgres -- "$prefix/postgresql/bin/initdb" -D /home/postgres/data -E UTF8 --locale-provider=icu --icu-locale=en
    systemd-run -q --uid postgres "$prefix/postgresql/bin/postgres" -D /home/postgres/data -c listen_addresses= -c fsync=off
    "$prefix/mysql/bin/mysqld" --initialize-insecure --user=root --datadir=/var/lib/mysql
    systemd-run -q "$prefix/mysql/bin/mysqld" --user=root --datadir=/var/lib/mysql --skip-networking --mysqlx=OFF
    timeout 120 sh -c 'until mysql -e "SELECT 1"; do sleep 0.5; done'
}

# Creates all that the prunable resources need.
prepare_for_pruning() {
    packages acl ca-certificates git libcap2-bin logrotate mariadb-server nftables npm postgresql ufw
        # The test sets only a parameter of the host's own network namespace.
    mount -o remount,rw /proc/sys
    systemctl start postgresql mariadb

    start_podman
    podman network ls
    serve_http
    authority
    wheel demo 1.0
    python3 -m venv /var/tmp/venv
    repository /var/tmp/origin main
    useradd -m keeper
    pg 'CREATE USER keeper'
    my 'CREATE USER keeper@localhost'
    mkdir /srv/parts /run/package
    echo one >/srv/parts/one
    touch /srv/shared
    tar -cf /srv/app.tar -C /srv parts
    echo '{"name":"demo","version":"1.0.0"}' >/run/package/package.json
    tar -czf /srv/demo.tgz -C /run package
    printf '[Service]\nExecStart=/bin/sleep 99999\n[Install]\nWantedBy=multi-user.target\n' >/etc/systemd/system/idle.service
}

# Prints one line for each object on the host, with its name first.
describe_host() {
    # The tools list the content of these files, or keep backups in them.
    files() {
        find /etc /srv /opt /home /usr/local -regextype egrep \
            -regex '/etc/((passwd|group|g?shadow|sub[ug]id)-?|ufw/user6?\.rules|ld\.so\.cache|containers/networks|cni)' -prune -o "$@"
    }
    files -printf '%p %y %m %u %g %l\n'
    files -type f -exec md5sum {} + | sed 's/^\(\S*\) *\(.*\)/\2 \1/'
    getent passwd | sed 's/^/user:/'
    getent group | sed 's/^/group:/'
    getfacl -cp /srv/shared | sed 's|^|/srv/shared |'
    getcap -r /srv
    findmnt -rno TARGET | grep ^/srv || :
    dpkg-query -W -f 'package:${Package} ${db:Status-Status}\n'
    dpkg-divert --list
    systemctl list-units --plain --no-legend --state active 'own.*' idle.service
    find /var/tmp/venv/lib/*/site-packages -maxdepth 1 -name 'demo*' -printf 'pip:%f\n'
    nft list tables | sed 's/^/nft:/' | grep own || :
    ufw show added | sed 's/^/ufw:/'
    pg "SELECT 'role:' || rolname FROM pg_roles UNION SELECT concat('database:', datname, ' ', datacl) FROM pg_database
        UNION SELECT 'schema:' || nspname FROM pg_namespace UNION SELECT 'extension:' || extname FROM pg_extension"
    my "SELECT concat('account:', User) FROM mysql.user UNION SELECT concat('mysql:', schema_name) FROM information_schema.schemata
        UNION SELECT concat('grant:', grantee, table_schema, privilege_type) FROM information_schema.schema_privileges"
    podman network ls -q | sed 's/^/network:/'
    podman volume ls -q | sed 's/^/volume:/'
}
