//! Builds signed apt repositories that contain test packages.

use crate::bed::Bed;
use std::process::Command;

/// Script that builds a package from each directory in `packages`, and then puts all packages into a signed repository.
const BUILD_REPOSITORY_SCRIPT: &str = r#"set -e
mkdir -p gnupg repository
chmod 0700 gnupg
export GNUPGHOME=$PWD/gnupg
for tree in packages/*; do
    chmod 0755 "$tree" "$tree/DEBIAN"
    dpkg-deb --root-owner-group --build "$tree" "repository/${tree##*/}.deb" >/dev/null
    { cat "$tree/DEBIAN/control"
      echo "Filename: ./${tree##*/}.deb"
      echo "Size: $(stat -c %s "repository/${tree##*/}.deb")"
      echo "SHA256: $(sha256sum "repository/${tree##*/}.deb" | cut -d' ' -f1)"
      echo; } >>repository/Packages
done
gpg --batch --quiet --passphrase '' --quick-generate-key 'test <test@example.com>' default default never 2>/dev/null
gpg --armor --export >key.asc
cd repository
{ echo "Date: $(LC_ALL=C date -u '+%a, %d %b %Y %H:%M:%S UTC')"
  echo "SHA256:"
  echo " $(sha256sum Packages | cut -d' ' -f1) $(stat -c %s Packages) Packages"; } >Release
gpg --batch --quiet --clear-sign --output InRelease Release
gpgconf --kill gpg-agent
rm Release
tar -cf ../repository.tar ."#;

/// A signed apt repository.
pub(crate) struct PackageRepository {
    /// The public signing key of the repository.
    pub(crate) key: String,
    pub(crate) archive: Vec<u8>,
}

impl PackageRepository {
    /// Builds a repository from the packages that the shell script `script` prepares. For each package, the script must
    /// create the file `packages/NAME/DEBIAN/control`.
    pub(crate) fn build(script: &str) -> Self {
        let place = tempfile::tempdir().unwrap();
        let output = Command::new("sh")
            .args([
                "-c",
                &format!("set -e; umask 022; mkdir packages; {script}\n{BUILD_REPOSITORY_SCRIPT}"),
            ])
            .current_dir(place.path())
            .output()
            .unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let read = |name: &str| std::fs::read(place.path().join(name)).unwrap();
        Self {
            key: String::from_utf8(read("key.asc")).unwrap(),
            archive: read("repository.tar"),
        }
    }

    /// Copies the repository to a directory on a host, replacing the previous content of that directory.
    pub(crate) fn copy_to(&self, bed: &Bed, host: &str, directory: &str) {
        bed.write_file(host, "/run/repository.tar", "0600", &self.archive);
        let lists = directory.replace('/', "_");
        bed.run_on(
            host,
            &format!(
                "rm -rf {directory} /var/lib/apt/lists/{lists}* && mkdir -p {directory} &&
                 tar --no-same-owner -C {directory} -xf /run/repository.tar && chmod -R a+rX {directory}"
            ),
        );
    }
}
