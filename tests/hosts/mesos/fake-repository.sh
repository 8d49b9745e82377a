#!/bin/bash
# Imitates the servers of ClusterD's maker, at their paths: a signed repository over HTTP, and its key over HTTPS.
# Writes its files into the current directory, prints the certificate, and serves until its standard input ends.
#
# usage: fake-repository.sh PACKAGES ADDRESS
set -euo pipefail
index=main/binary-$(dpkg --print-architecture)/Packages
mkdir -p site/assets site/Debian/{pool,"dists/bookworm/${index%/*}"} zookeeper/DEBIAN
mkdir -m 700 keys
export GNUPGHOME=$PWD/keys

# The real repository also has a newer package `zookeeper`, which Debian's `zookeeperd` does not accept.
printf 'Package: zookeeper\nVersion: 3.9.4-0.1\nArchitecture: all\nMaintainer: testbed\nDescription: fake\n' >zookeeper/DEBIAN/control
dpkg-deb --build zookeeper site/Debian/pool >&2
cp "$1"/*.deb site/Debian/pool
(
    cd site/Debian
    dpkg-scanpackages pool >dists/bookworm/$index
    cd dists/bookworm
    gpg --batch --passphrase '' --quick-generate-key testbed rsa3072 >&2
    printf 'Codename: bookworm\nDate: %s\nComponents: main\nSHA256:\n %s %s %s\n' \
        "$(date -Ru)" "$(sha256sum <$index | cut -c -64)" "$(wc -c <$index)" $index | gpg --clearsign >InRelease
)
gpg --armor --export >site/assets/support_aventer.asc
gpgconf --kill gpg-agent
openssl req -x509 -newkey rsa:2048 -nodes -days 1 -subj /CN=www.aventer.biz -keyout tls.key -out tls.crt

exec python3 -c '
import functools, http.server, os, ssl, sys, threading
handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory="site")
plain, secure = (http.server.ThreadingHTTPServer((sys.argv[1], port), handler) for port in (80, 443))
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("tls.crt", "tls.key")
secure.socket = context.wrap_socket(secure.socket, server_side=True)
for server in plain, secure:
    threading.Thread(target=server.serve_forever, daemon=True).start()
print(open("tls.crt").read(), flush=True)
os.close(1)
sys.stdin.read()' "$2"
