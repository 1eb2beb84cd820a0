package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// zfsMagic is the type that statfs reports for OpenZFS.
const zfsMagic = 0x2fc12fc1

// hasSyncfs reports whether syncfs makes a file system of that type durable. On others it can succeed without that: the
// kernel does not pass it on to ordinary FUSE servers, for example.
func hasSyncfs(kind uint32) bool {
	switch kind {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.TMPFS_MAGIC, zfsMagic:
		return true
	}
	return false
}

// syncfsReportsErrors reports whether syncfs fails after a failed write in that release of Linux, which it does since 5.8.
func syncfsReportsErrors(release string) bool {
	var major, minor int
	_, _ = fmt.Sscanf(release, "%d.%d", &major, &minor)
	return major > 5 || major == 5 && minor >= 8
}

func syncAll(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	defer d.Close()
	var s unix.Statfs_t
	var u unix.Utsname
	if unix.Fstatfs(int(d.Fd()), &s) != nil || !hasSyncfs(uint32(s.Type)) ||
		unix.Uname(&u) != nil || !syncfsReportsErrors(unix.ByteSliceToString(u.Release[:])) {
		return fmt.Errorf("syncfs %s: %w", path, errors.ErrUnsupported)
	}
	if err := unix.Syncfs(int(d.Fd())); err != nil {
		return &os.PathError{Op: "syncfs", Path: path, Err: err}
	}
	return nil
}

// blockSize returns the unit of the counts in s. Bsize is only the best size for I/O.
func blockSize(s *unix.Statfs_t) int64 {
	if s.Frsize > 0 {
		return int64(s.Frsize)
	}
	return int64(s.Bsize)
}

// cacheID joins the random id that the kernel draws when it boots, and an id of the mount.
func cacheID(path string) string {
	b, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b)) + " " + mountID(path)
}

// mountID returns a value that changes if the file system of path is unmounted and mounted again.
func mountID(path string) string {
	var s unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_MNT_ID_UNIQUE, &s) == nil {
		// These file systems get a new directory in sysfs when they are mounted. Unlike the id of the mount, it stays
		// the same in a container that restarts.
		if device, err := os.Readlink(fmt.Sprintf("/sys/dev/block/%d:%d", s.Dev_major, s.Dev_minor)); err == nil {
			for _, kind := range []string{"ext4", "xfs", "f2fs"} {
				var dir unix.Stat_t
				if unix.Stat(filepath.Join("/sys/fs", kind, filepath.Base(device)), &dir) == nil {
					return fmt.Sprint(kind, " ", dir.Ino)
				}
			}
		}
		if s.Mask&unix.STATX_MNT_ID_UNIQUE != 0 { // since Linux 6.8; the older ids are reused
			return fmt.Sprint("mount ", s.Mnt_id)
		}
	}
	// Nothing proves that the mount is older than this process. Field 22 of its status is when it started.
	b, _ := os.ReadFile("/proc/self/stat")
	started := ""
	if fields := strings.Fields(string(b[strings.LastIndexByte(string(b), ')')+1:])); len(fields) > 19 {
		started = fields[19]
	}
	return fmt.Sprint("process ", os.Getpid(), " ", started)
}
