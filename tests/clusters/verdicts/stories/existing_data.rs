//! Links, archives, keys and repositories on hosts with data that no run has written.

use super::Step::{Apply, Run, Sh, Unchanged};
use super::{NOTHING, PRUNE, Story};
use mesos_iac::prelude::*;

pub(super) const STORIES: &[Story] = &[
    (
        "pruning_keeps_the_last_name_of_a_file",
        &[
            Sh("echo precious >/srv/first"),
            define![hard_link("/srv/second", "/srv/first")],
            Apply,
            Sh("rm /srv/first"),
            NOTHING,
            Run("orphans", 0, "cannot be removed"),
            Run("apply --prune", 4, "its content would be lost"),
            Sh("ln -s second /srv/first"),
            Run("apply --prune", 4, "its content would be lost"),
            Sh("rm /srv/first; ln /srv/second /srv/first"),
            PRUNE,
            Sh("not ls /srv/second; grep precious /srv/first"),
            define![hard_link("/srv/second", "/srv/own"), file("/srv/own").content("1")],
            Apply,
            NOTHING,
            PRUNE,
            Sh("not ls /srv/second; not ls /srv/own"),
        ],
    ),
    (
        "hard_link_replaces_only_what_it_linked",
        &[
            Sh("echo 1 >/srv/one; echo 2 >/srv/two"),
            define![hard_link("/srv/name", "/srv/one")],
            Apply,
            define![hard_link("/srv/name", "/srv/two")],
            Apply,
            Sh("rm /srv/two"),
            define![hard_link("/srv/name", "/srv/one")],
            Run("apply", 4, "`.replace_existing()`"),
            Sh("rm /srv/name; echo precious >/srv/name; echo 2 >/srv/two"),
            define![hard_link("/srv/name", "/srv/two")],
            Run("apply", 4, "`.replace_existing()`"),
            Sh("grep precious /srv/name"),
        ],
    ),
    (
        "archive_replaces_only_what_it_packed",
        &[
            Sh("echo 1 >/srv/packed"),
            define![packed_archive("/srv/packed.tar").from("/srv/packed")],
            Apply,
            define![packed_archive("/srv/packed.tar").from("/srv/packed").mode(0o644)],
            Apply,
            Sh("echo precious >/srv/packed.tar"),
            Run("apply", 4, "its content would be lost"),
            Sh("grep precious /srv/packed.tar; rm /srv/packed.tar"),
            Apply,
        ],
    ),
    (
        "large_file_is_packed_and_linked",
        &[
            Sh("truncate -s 65M /srv/large"),
            define![
                packed_archive("/srv/large.tar").from("/srv/large"),
                hard_link("/srv/large.link", "/srv/large")
            ],
            Run("apply", 0, "2 changed"),
            Sh("tar -df /srv/large.tar -C /srv; rm /srv/large*"),
        ],
    ),
    (
        "archive_has_the_name_of_a_linked_source",
        &[
            Sh("packages zip unzip; mkdir /srv/v1; echo 1 >/srv/v1/f; ln -s f /srv/v1/l
            ln -s v1 '/srv/a,&b'; ln -s v1/f /srv/-"),
            define![
                packed_archive("/srv/tree.tar.xz").from("/srv/a,&b"),
                packed_archive("/srv/tree.zip").from("/srv/a,&b"),
                packed_archive("/srv/file.tar").from("/srv/-"),
                packed_archive("/srv/file.zip").from("/srv/-"),
                package("xz-utils"),
            ],
            Apply,
            Sh(
                "mkdir /run/tar; cd /run/tar; tar -xf /srv/tree.tar.xz; tar -xf /srv/file.tar
            grep -x 1 'a,&b/l'; test -L 'a,&b/l'; grep -x 1 ./-
            unzip /srv/tree.zip -d /run/zip; unzip /srv/file.zip -d /run/zip; diff -r --no-dereference . /run/zip",
            ),
        ],
    ),
    (
        "zip_from_windows_is_unpacked",
        &[
            Sh(
                r"packages zip unzip; cd /run; mkdir TOP; echo 1 >TOP/F; zip -kD /srv/dos.zip TOP/F
            LC_ALL=C sed -i 's,TOP/F,TOP\\F,g' /srv/dos.zip",
            ),
            define![archive("/opt/dos").from("/srv/dos.zip").without_digest().strip(1)],
            Apply,
            Sh("truncate -s 50 /srv/dos.zip"),
            Run("apply", 4, "cannot unpack /srv/dos.zip"),
            Sh("grep 1 /opt/dos/F"),
        ],
    ),
    (
        "foreign_public_keys_stay",
        &[
            Sh("packages openssh-client curl; echo precious >/srv/lone.pub
            cp /usr/share/keyrings/debian-archive-keyring.gpg /srv/many.gpg"),
            define![ssh_key_pair("/srv/lone")],
            Run("apply", 4, "/srv/lone.pub exists"),
            Sh("grep precious /srv/lone.pub; not ls /srv/lone"),
            define![key_server_key("/srv/many.gpg", "1".repeat(40)).server("http://127.0.0.1:8003")],
            Run("plan", 4, "give the key its own file"),
        ],
    ),
    (
        "plan_finds_commits_only_in_a_bare_repository",
        &[
            // Git lists the branch before more than 64 KiB of tags.
            Sh("repository /srv/server main
            seq -f 'create refs/tags/%0200g HEAD' 300 | git -C /srv/server update-ref --stdin"),
            define![git_checkout("/srv/bare.git", "file:///srv/server").bare()],
            Apply,
            Sh("commit /srv/server; git -C /srv/server tag v1"),
            Apply,
            Sh("git -C /srv/server reset -q HEAD~"),
            Run("plan", 4, "refs/heads/main has commits that the server's branch lacks"),
            Sh("git -C /srv/server reset -q v1; git -C /srv/server tag -f v1 HEAD~"),
            Run("plan", 4, "refs/tags/v1 differs"),
            define![
                git_checkout("/srv/bare.git", "file:///srv/server")
                    .bare()
                    .discard_local_changes()
            ],
            Apply,
        ],
    ),
    (
        "separate_git_directory_must_be_empty",
        &[
            Sh("repository /srv/source main; chown -R deploy /srv/source; git init -q --bare /srv/taken.git"),
            define![
                git_checkout("/srv/work", "file:///srv/source")
                    .separate_git_directory("/srv/taken.git")
                    .user("deploy")
            ],
            Run("apply", 4, "/srv/taken.git has other content"),
            Sh("not ls /srv/work; rm -r /srv/taken.git"),
            Apply,
            Sh("runuser -u deploy -- git -C /srv/work gc -q"),
            Unchanged,
        ],
    ),
];
