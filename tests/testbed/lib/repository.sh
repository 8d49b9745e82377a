# shellcheck shell=bash
# Builds the apt repository for the hosts, with Debian packages, their dependencies, and the fixtures.

# Packages that hosts can install.
readonly OFFERED_PACKAGES=(
    zookeeper zookeeperd default-jre-headless haproxy nginx-light rsyslog logrotate curl ca-certificates unzip jq tree
    hello cowsay nftables docker.io postgresql dnf createrepo-c rpm gnupg
    dnf-plugins-core zypper file opendoas attr selinux-utils selinux-policy-default semodule-utils bzip2 strace
)

# Packages of the base, which hosts can install again after removing them. The pattern matches the dependencies, whose
# names differ between releases.
readonly OFFERED_AGAIN=(sudo cron procps '?and(?installed,?or(?name(^cron-),?name(^libproc)))')

# Names and versions of the packages that are built from fixtures/.
readonly FIXTURES=(
    # For storage_profiles, which upgrades these packages.
    mesos=0.21.0-1
    mesos=0.22.0-1
    marathon=0.7.5-1
    marathon=0.8.0-1
    # For stacki_appliances, ansible_mesos and cloud_native_stack.
    mesos=0.22.1-1
    mesos=1.11.0-1
    marathon=0.8.2-1
    marathon=1.4.13-1
    marathon=1.5.15-1
    mesos=1.11.0-fixture1
    mesos=1.11.0-fixture2
    marathon=1.4.13-fixture1
    chronos=3.0.2-1
    # Newer than Debian's version.
    default-jre=99:1-fixture1
)

build_fixtures() {
    local repository=$1 fixture
    mkdir -p "$repository"
    for fixture in "${FIXTURES[@]}"; do
        build_fixture "${fixture%%=*}" "${fixture#*=}" "$repository"
    done
    write_indexes "$repository"
}

# usage: download_closure ROOT REPOSITORY CACHE PACKAGE...
# Downloads each package separately with its dependencies, so that hosts can install any of them alone. The root file
# system must have network access and current package lists, including the fixtures.
download_closure() {
    local root=$1 repository=$2 cache=$3 package archives=/var/cache/apt/closure file name
    shift 3
    mkdir -p "$root$archives/partial" "$root$archives/none/partial"
    # Reuses packages of earlier builds. apt verifies them.
    cp --link "$cache"/*.deb "$root$archives/" 2>/dev/null || true
    for package in "$@"; do
        fetch_closure_of "$root" "$archives" install "$package"
    done
    fetch_closure_of "$root" "$archives" --reinstall install "${OFFERED_AGAIN[@]}"

    # Adds only the packages of this build, because the cache may contain others.
    while read -r name; do
        file=$root$archives/$name
        [[ -f $file ]] || fail "apt did not download $name"
        ln "$file" "$STATE/building/archives/"
        # apt writes the colon after an epoch as %3a, which would be decoded in URLs.
        if [[ $name == *_*%3a*_* ]]; then
            ln --force "$file" "$repository/${name%%_*}_${name#*%3a}"
        else
            ln --force "$file" "$repository/$name"
        fi
    done < <(LC_ALL=C sort -u "$STATE/building/wanted")
    rm -rf "$root$archives"
}

fetch_closure_of() {
    local root=$1 archives=$2
    local -a apt=(apt-get --assume-yes --no-install-recommends -o "Dir::Cache::archives=$archives")
    shift 2
    # Uses an empty cache, because apt lists only packages that are not in the cache.
    in_root "$root" "${apt[@]}" -o "Dir::Cache::archives=$archives/none" --print-uris "$@" 2>>"$STATE/base.log" |
        sed -n "/^'file:/d; s/^'[^']*' \([^ ]*\) .*/\1/p" >>"$STATE/building/wanted"
    logged in_root "$root" "${apt[@]}" --download-only "$@"
}

# Builds a package from fixtures/ and replaces @VERSION@ and @ARCHITECTURE@.
build_fixture() {
    local name=$1 version=$2 repository=$3 tree=$STATE/building/fixture architecture file
    architecture=$(dpkg --print-architecture)
    remove_tree "$tree"
    mkdir -p "$tree"
    # Metapackages have no content.
    if [[ -d $HERE/fixtures/$name/root ]]; then
        cp --recursive --no-dereference --preserve=mode "$HERE/fixtures/$name/root/." "$tree/"
    fi
    cp --recursive --preserve=mode "$HERE/fixtures/$name/DEBIAN" "$tree/"
    while IFS= read -r -d '' file; do
        sed -i "s/@VERSION@/$version/g; s/@ARCHITECTURE@/$architecture/g" "$file"
        # Sets the modes, because the umask of the checkout may differ.
        if [[ -x $file ]]; then chmod 0755 "$file"; else chmod 0644 "$file"; fi
    done < <(find "$tree" -type f -print0)
    find "$tree" -type d -exec chmod 0755 {} +
    logged dpkg-deb --root-owner-group -Zgzip --build "$tree" "$repository"
    remove_tree "$tree"
}

write_indexes() {
    local repository=$1 file
    (
        cd "$repository" || exit 1
        dpkg-scanpackages --multiversion . >Packages 2>>"$STATE/base.log"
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

# Adds the repository to the package sources of a root file system, where it must be mounted.
add_repository_source() {
    local root=$1
    printf 'deb [trusted=yes] file:/srv/apt ./\n' >>"$root/etc/apt/sources.list"
    mkdir -p "$root/srv/apt"
}
