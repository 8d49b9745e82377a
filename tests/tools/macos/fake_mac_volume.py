#!/usr/bin/python3
"""Mounts a directory as a file system that keeps the letter case of names but ignores it, as a Mac's usually does.

usage: fake_mac_volume.py DIRECTORY MOUNT_POINT

Runs until the mount point is unmounted. Needs root and Debian's python3-llfuse. The interface of libfuse that works
with paths would not do: there, a file is missing for a moment while a rename replaces it.
"""

import functools
import os
import resource
import sys
from collections import Counter

import llfuse

STAT_FIELDS = "st_ino st_mode st_nlink st_uid st_gid st_size st_blocks st_rdev st_atime_ns st_mtime_ns st_ctime_ns".split()
SPACE_FIELDS = "f_bsize f_frsize f_blocks f_bfree f_bavail f_files f_ffree f_favail f_namemax".split()


def request(method):
    @functools.wraps(method)
    def answer(*arguments):
        try:
            return method(*arguments)
        except OSError as error:
            raise llfuse.FUSEError(error.errno) from error

    return answer


def attributes(stat):
    entry = llfuse.EntryAttributes()
    # The kernel does not know that two spellings name one file, so it must not cache what it knows about one.
    entry.entry_timeout = entry.attr_timeout = 0
    for name in STAT_FIELDS:
        setattr(entry, name, getattr(stat, name))
    return entry


class Volume(llfuse.Operations):
    def __init__(self, top):
        super().__init__()
        self.descriptors = {llfuse.ROOT_INODE: os.open(top, os.O_PATH)}
        self.lookups = Counter({llfuse.ROOT_INODE: 1})
        self.listings = {}

    def path(self, inode):
        return b"/proc/self/fd/%d" % self.descriptors[inode]

    def stored(self, parent, name):
        """Returns the path of a name, with the spelling that exists."""
        directory = self.path(parent) + b"/"
        if not os.path.lexists(directory + name):
            name = next((other for other in os.listdir(directory) if other.lower() == name.lower()), name)
        return directory + name

    @request
    def lookup(self, parent, name, context=None):
        stat = os.lstat(path := self.stored(parent, name))
        if stat.st_ino not in self.descriptors:
            self.descriptors[stat.st_ino] = os.open(path, os.O_PATH | os.O_NOFOLLOW)
        self.lookups[stat.st_ino] += 1
        return attributes(stat)

    def forget(self, counts):
        for inode, count in counts:
            self.lookups[inode] -= count
            if self.lookups[inode] == 0:
                os.close(self.descriptors.pop(inode))

    @request
    def getattr(self, inode, context=None):
        return attributes(os.fstat(self.descriptors[inode]))

    @request
    def setattr(self, inode, new, fields, handle, context):
        path, old = self.path(inode), self.getattr(inode)
        if fields.update_size:
            os.truncate(path, new.st_size)
        if fields.update_uid or fields.update_gid:
            os.chown(path, new.st_uid if fields.update_uid else -1, new.st_gid if fields.update_gid else -1)
        if fields.update_mode:
            os.chmod(path, new.st_mode)
        if fields.update_atime or fields.update_mtime:
            os.utime(path, ns=((new if fields.update_atime else old).st_atime_ns, (new if fields.update_mtime else old).st_mtime_ns))
        return self.getattr(inode)

    @request
    def opendir(self, inode, context):
        handle = os.open(self.path(inode), os.O_RDONLY)
        self.listings[handle] = [(os.fsencode(entry.name), entry.stat(follow_symlinks=False)) for entry in os.scandir(handle)]
        return handle

    def readdir(self, handle, offset):
        for index, (name, stat) in enumerate(self.listings[handle][offset:], offset + 1):
            yield name, attributes(stat), index

    def releasedir(self, handle):
        del self.listings[handle]
        os.close(handle)

    @request
    def create(self, parent, name, mode, flags, context):
        return os.open(self.stored(parent, name), os.O_RDWR | os.O_CREAT | flags & os.O_EXCL, mode), self.lookup(parent, name)

    @request
    def mknod(self, parent, name, mode, device, context):
        os.mknod(self.stored(parent, name), mode, device)
        return self.lookup(parent, name)

    @request
    def mkdir(self, parent, name, mode, context):
        os.mkdir(self.stored(parent, name), mode)
        return self.lookup(parent, name)

    @request
    def symlink(self, parent, name, target, context):
        os.symlink(target, self.stored(parent, name))
        return self.lookup(parent, name)

    @request
    def link(self, inode, parent, name, context):
        # With a descriptor of a directory, Python follows the link in /proc.
        os.link(self.path(inode), self.stored(parent, name), src_dir_fd=self.descriptors[parent])
        return self.lookup(parent, name)

    @request
    def rename(self, parent, name, new_parent, new_name, context):
        os.rename(self.stored(parent, name), self.stored(new_parent, new_name))

    @request
    def statfs(self, context):
        stat, space = os.statvfs(self.path(llfuse.ROOT_INODE)), llfuse.StatvfsData()
        for name in SPACE_FIELDS:
            setattr(space, name, getattr(stat, name))
        return space

    open = request(lambda self, inode, flags, context: os.open(self.path(inode), flags & (os.O_ACCMODE | os.O_TRUNC)))
    read = request(lambda self, handle, offset, size: os.pread(handle, size, offset))
    write = request(lambda self, handle, offset, data: os.pwrite(handle, data, offset))
    release = request(lambda self, handle: os.close(handle))
    readlink = request(lambda self, inode, context: os.readlink(b"", dir_fd=self.descriptors[inode]))
    rmdir = request(lambda self, parent, name, context: os.rmdir(self.stored(parent, name)))
    unlink = request(lambda self, parent, name, context: os.unlink(self.stored(parent, name)))


if __name__ == "__main__":
    os.umask(0)
    # Each file that the kernel remembers holds a descriptor.
    _, limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    llfuse.init(Volume(sys.argv[1]), sys.argv[2], llfuse.default_options | {"allow_other"})
    # The command returns as soon as the volume is mounted.
    if os.fork() == 0:
        llfuse.main(workers=1)
    os._exit(0)
