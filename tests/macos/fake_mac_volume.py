#!/usr/bin/python3
"""Mounts a directory as a file system that keeps the letter case of names but ignores it, as a Mac's usually does.

usage: fake_mac_volume.py DIRECTORY MOUNT_POINT

Runs until the mount point is unmounted. Needs root and Debian's python3-fusepy.
"""

import os
import sys
import time

from fusepy import FUSE, Operations

STAT_FIELDS = "st_ino st_mode st_nlink st_uid st_gid st_size st_blocks st_rdev".split()
TIME_FIELDS = "st_atime st_mtime st_ctime".split()
UTIME_NOW, UTIME_OMIT = 2**30 - 1, 2**30 - 2


class Volume(Operations):
    use_ns = True
    flag_nullpath_ok = flag_utime_omit_ok = 1

    def __init__(self, top):
        self.top = os.path.realpath(top)

    def stored(self, path):
        """Returns the path in the directory, with the spelling of the parts that exist."""
        found = self.top
        for name in filter(None, path.split("/")):
            if not os.path.lexists(f"{found}/{name}") and os.path.isdir(found):
                name = next((other for other in os.listdir(found) if other.lower() == name.lower()), name)
            found = f"{found}/{name}"
        return found

    def __call__(self, operation, path, *arguments):
        return super().__call__(operation, path and self.stored(path), *arguments)

    def getattr(self, path, handle=None):
        stat = os.fstat(handle) if handle else os.lstat(path)
        times = {name: getattr(stat, f"{name}_ns") for name in TIME_FIELDS}
        return times | {name: getattr(stat, name) for name in STAT_FIELDS}

    def readdir(self, path, handle):
        return [".", ".."] + [(entry.name, {"st_ino": entry.inode()}, 0) for entry in os.scandir(path)]

    def create(self, path, mode):
        return os.open(path, os.O_RDWR | os.O_CREAT, mode)

    def open(self, path, flags):
        return os.open(path, flags & os.O_ACCMODE)

    def read(self, path, size, offset, handle):
        return os.pread(handle, size, offset)

    def write(self, path, data, offset, handle):
        return os.pwrite(handle, data, offset)

    def truncate(self, path, length, handle=None):
        os.truncate(handle or path, length)

    def release(self, path, handle):
        os.close(handle)

    def rename(self, path, new):
        os.rename(path, self.stored(new))

    def link(self, path, existing):
        os.link(self.stored(existing), path, follow_symlinks=False)

    def symlink(self, path, target):
        os.symlink(target, path)

    def utimens(self, path, times=None):
        stat, now = os.lstat(path), time.time_ns()
        pairs = zip(times or (UTIME_NOW, UTIME_NOW), (stat.st_atime_ns, stat.st_mtime_ns))
        os.utime(path, ns=tuple({UTIME_NOW: now, UTIME_OMIT: old}.get(new, new) for new, old in pairs), follow_symlinks=False)

    def chown(self, path, user, group):
        os.lchown(path, user, group)

    def statfs(self, path):
        stat = os.statvfs(path)
        return {name: getattr(stat, name) for name in dir(stat) if name.startswith("f_")}

    chmod = staticmethod(os.chmod)
    mkdir = staticmethod(os.mkdir)
    mknod = staticmethod(os.mknod)
    readlink = staticmethod(os.readlink)
    rmdir = staticmethod(os.rmdir)
    unlink = staticmethod(os.unlink)


if __name__ == "__main__":
    os.umask(0)
    # The kernel takes each spelling for another file, so it must not cache what it knows about one.
    # libfuse replaces an open file with two renames. With one thread, no other request falls between them.
    FUSE(Volume(sys.argv[1]), sys.argv[2], nothreads=True, use_ino=True, allow_other=True, default_permissions=True,
         entry_timeout=0, attr_timeout=0, negative_timeout=0)
