"""File systems of a test's own: small, with a given size of sectors, or able to lose power. All need root."""

import contextlib
import os
import pathlib
import subprocess


def run(*command):
    assert os.geteuid() == 0, "these tests mount file systems; run them as root"
    done = subprocess.run([str(word) for word in command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, check=False)
    assert done.returncode == 0, f"{command[0]} fails here: {done.stdout.strip()}"
    return done.stdout.strip()


@contextlib.contextmanager
def disk_with_sectors(folder, file_system, sector_size, mount_options="defaults"):
    """Mounts a new loop device at `folder`."""
    image = folder.with_suffix(".image")
    folder.mkdir()
    with contextlib.ExitStack() as undo:
        run("truncate", "--size", "320M", image)  # XFS needs 300 MB
        undo.callback(image.unlink)
        device = run("losetup", "--find", "--show", "--sector-size", sector_size, image)
        undo.callback(run, "losetup", "--detach", device)
        run(f"mkfs.{file_system}", "-q", device)
        run("mount", "-o", mount_options, device, folder)
        undo.callback(run, "umount", "-l", folder)
        yield folder


class SmallDisk:
    """In memory."""

    def __init__(self, folder, size):
        self.folder = pathlib.Path(folder)
        self.folder.mkdir(exist_ok=True)
        run("mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", self.folder)

    def fill(self):
        """To the last byte, whatever else is there."""
        with open(self.folder / "filler", "ab", buffering=0) as filler:
            for size in (4096, 1):
                try:
                    while filler.write(b"x" * size):
                        pass
                except OSError:
                    pass

    def empty(self):
        (self.folder / "filler").unlink()

    def remove(self):
        run("umount", "-l", self.folder)


class LoopDisk:
    """ext4 on a loop device. Its image has only what the kernel has sent to the device, so a copy of
    the image is what a power cut would leave."""

    def __init__(self, folder, size):
        self.folder = pathlib.Path(folder)
        self.image = self.folder.with_suffix(".image")
        self.copy = self.folder.with_suffix(".copy")
        self.folder.mkdir()
        run("truncate", "--size", size, self.image)
        run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0", self.image)
        self._mount()

    def _mount(self):
        run("mount", "-o", "loop,commit=600", self.image, self.folder)  # no sync but those asked for
        device = pathlib.Path(run("findmnt", "--noheadings", "--output", "SOURCE", self.folder))
        self._counters = pathlib.Path("/sys/block", device.name, "stat")

    def cut_power(self):
        """Whoever writes to it is frozen. The kernel may still write back; then the copy is made again."""
        for _ in range(100):
            before = self._counters.read_text()
            run("cp", "--sparse=always", self.image, self.copy)
            if self._counters.read_text() == before:
                return
        raise AssertionError(f"{self.folder} does not come to rest")

    def come_back(self):
        """As it was at the power cut. Nobody has a file open any more."""
        run("umount", self.folder)
        self.copy.replace(self.image)
        self._mount()

    def remove(self):
        run("umount", "-l", self.folder)
        self.image.unlink()
