# shellcheck shell=bash
# Builds the apt repository for the hosts, with Debian packages, their dependencies, and the fixtures.

# Packages that hosts with Debian 12 can install.
readonly OFFERED_PACKAGES=(
    zookeeper zookeeperd default-jre-headless haproxy nginx-light rsyslog logrotate curl ca-certificates unzip jq tree
    hello cowsay nftables docker.io postgresql dnf createrepo-c rpm gnupg
    dnf-plugins-core zypper file opendoas attr selinux-utils selinux-policy-default semodule-utils bzip2 strace
    mariadb-server ufw firewalld iptables lvm2 e2fsprogs xfsprogs kmod locales tzdata policycoreutils-python-utils
    git python3-venv npm podman crun docker-compose busybox-static openssl prometheus-node-exporter
    prometheus chrony unattended-upgrades needrestart acl python3-yaml zip php8.2-fpm libsasl2-modules
)

# Prints the packages that hosts with this release of Debian can install.
offered_packages() {
    if [[ -n $PACKAGE_LIST ]]; then
        sed -n "s/^\(all\|$VERSION\): //p" "$HERE/$PACKAGE_LIST"
        return
    fi
    case $VERSION in
        12) echo "${OFFERED_PACKAGES[@]}" ;;
        sid) echo dnf5 rpm createrepo-c gnupg file python3 ;;
        *) echo hello tree jq libevent-2.1-7 needrestart unattended-upgrades ;;
    esac
}

# Packages that are already installed in the image. The repository offers them, so that a test can remove and reinstall
# them. The apt pattern selects their dependencies, whose names differ between Debian releases.
readonly OFFERED_AGAIN=(sudo cron procps '?and(?installed,?or(?name(^cron-),?name(^libproc)))')

# Names and versions of the packages that are built from fixtures/.
readonly FIXTURES=(
    # For the example storage_profiles, whose test upgrades these packages.
    mesos=0.21.0-1
    mesos=0.22.0-1
    marathon=0.7.5-1
    marathon=0.8.0-1
    # For the examples stacki_appliances, ansible_mesos and cloud_native_stack.
    mesos=0.22.1-1
    mesos=1.11.0-1
    marathon=0.8.2-1
    marathon=1.4.13-1
    marathon=1.5.15-1
    mesos=1.11.0-fixture1
    mesos=1.11.0-fixture2
    marathon=1.4.13-fixture1
    chronos=3.0.2-1
    # For testing an upgrade from a Mesos release that lacks the API call DRAIN_AGENT.
    mesos=1.8.1-1
    # The epoch 99 makes apt prefer this fixture to Debian's own default-jre.
    default-jre=99:1-fixture1
)

build_fixtures() {
    local repository=$1 fixture
    for fixture in "${FIXTURES[@]}"; do
        build_fixture "${fixture%%=*}" "${fixture#*=}" "$repository"
    done
}

# usage: download_closure ROOT REPOSITORY PACKAGE...
# Downloads the packages with their dependencies. The root file system must have network access and package lists.
download_closure() {
    local root=$1 repository=$2 file name
    local -a together=() download=(in_root "$root" apt-get --assume-yes --no-install-recommends --download-only
        --reinstall -o Acquire::Retries=3 install)
    for name in "${@:3}"; do
        # zypper conflicts with dnf-plugins-core, and timesyncd with chrony.
        if [[ $name == zypper || $name == systemd-timesyncd ]]; then "${download[@]}" "$name"; else together+=("$name"); fi
        # Use the default-jre fixture, because Debian's default-jre would pull in desktop libraries.
        if [[ $name == zookeeper ]]; then together+=("/srv/apt/$(cd "$repository" && echo default-jre_*.deb)"); fi
    done
    "${download[@]}" "${together[@]}" "${OFFERED_AGAIN[@]}"
    for file in "$root"/var/cache/apt/archives/*.deb; do
        name=${file##*/}
        # apt writes the colon after a version's epoch as %3a in the file name. In a URL, %3a would be decoded and the
        # file would not be found, so remove the epoch from the name.
        if [[ $name == *%3a* ]]; then mv "$file" "${file%/*}/${name%%_*}_${name#*%3a}"; fi
    done
    mv "$root"/var/cache/apt/archives/*.deb "$repository"
    for file in "$repository"/{openjdk-*,*-java_*,docker.io_*,containerd_*}.deb; do
        if [[ -f $file ]]; then decompress_package "$file"; fi
    done
}

# Repacks a package without compression. Otherwise, hosts would spend most of the installation time decompressing xz.
decompress_package() (
    cd "$DIRECTORY" || exit 1
    dpkg-deb --fsys-tarfile "$1" >data.tar
    ar d "$1" "$(ar t "$1" | grep '^data\.tar')"
    ar q "$1" data.tar
    rm data.tar
)

# Builds a package from fixtures/ and replaces @VERSION@ and @ARCHITECTURE@.
build_fixture() {
    local name=$1 version=$2 repository=$3 tree=$DIRECTORY/fixture architecture file
    architecture=$(dpkg --print-architecture)
    mkdir -p "$tree"
    # A metapackage such as default-jre has no files, and therefore no directory root/.
    if [[ -d $HERE/fixtures/$name/root ]]; then
        cp --recursive --no-dereference --preserve=mode "$HERE/fixtures/$name/root/." "$tree/"
        install -D -t "$tree/usr/share/$name/fixture" "$HERE/fixtures/shared/fake-api"
    fi
    cp --recursive --preserve=mode "$HERE/fixtures/$name/DEBIAN" "$tree/"
    while IFS= read -r -d '' file; do
        sed -i "s/@VERSION@/$version/g; s/@ARCHITECTURE@/$architecture/g" "$file"
        # Set fixed modes, because the modes in the checkout depend on the user's umask.
        if [[ -x $file ]]; then chmod 0755 "$file"; else chmod 0644 "$file"; fi
    done < <(find "$tree" -type f -print0)
    find "$tree" -type d -exec chmod 0755 {} +
    dpkg-deb --root-owner-group -Zgzip --build "$tree" "$repository"
    rm -r "$tree"
}

write_indexes() {
    local repository=$1 file
    (
        cd "$repository" || exit 1
        apt-ftparchive --no-md5 --no-sha1 --no-sha512 packages . >Packages
        gzip --force --keep --no-name Packages
        {
            printf 'Origin: mesos-iac testbed\nLabel: mesos-iac testbed\nSuite: testbed\nCodename: testbed\n'
            printf 'Date: %s\n' "$(LC_ALL=C date --utc '+%a, %d %b %Y %H:%M:%S UTC')"
            printf 'Architectures: %s all\n' "$(dpkg --print-architecture)"
            printf 'Description: packages for the hosts of the mesos-iac testbed\n'
            printf 'SHA256:\n'
            for file in Packages Packages.gz; do
                printf ' %s %s %s\n' "$(sha256sum "$file" | cut -d ' ' -f 1)" "$(stat --format %s "$file")" "$file"
            done
        } >Release
    )
    chmod -R u=rwX,go=rX "$repository"
}

# Adds the repository to the package sources of a root file system. The repository must be mounted in that file system.
add_repository_source() {
    local root=$1
    printf 'deb [trusted=yes] file:/srv/apt ./\n' >>"$root/etc/apt/sources.list"
}
