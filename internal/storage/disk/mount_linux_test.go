package disk

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"
)

func TestSyncAllIsOnlyUsedWhereItIsKnownToWork(t *testing.T) {
	if hasSyncfs(unix.FUSE_SUPER_MAGIC) || !hasSyncfs(unix.EXT4_SUPER_MAGIC) {
		t.Error("syncfs must be used on ext4, and not on FUSE")
	}
	if err := OS().SyncAll("/proc"); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("syncfs on an unknown file system: %v", err)
	}
	for release, want := range map[string]bool{"4.18.0-553.el8": false, "5.7.19": false, "5.10.0": true, "6.1.0": true, "": false} {
		if syncfsReportsErrors(release) != want {
			t.Errorf("release %q: want %v", release, want)
		}
	}
}

func TestSizesCountInFragments(t *testing.T) {
	if got := blockSize(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096}); got != 4096 {
		t.Errorf("got %d", got)
	}
	if got := blockSize(&unix.Statfs_t{Bsize: 512}); got != 512 {
		t.Errorf("without a fragment size: got %d", got)
	}
}

func TestCacheIDBelongsToTheMount(t *testing.T) {
	dir := t.TempDir()
	id := OS().CacheID(dir)
	if other := OS().CacheID(t.TempDir()); id == "" || other != id {
		t.Errorf("one mount has the ids %q and %q", id, other)
	}
	if unknown := mountID(dir + "/missing"); mountID(dir) != unknown && OS().CacheID("/proc") == id {
		t.Errorf("two mounts have the id %q", id)
	}
}
