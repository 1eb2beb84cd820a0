package disk

import (
	"fmt"
	"io/fs"
	"math/bits"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// sectorSize asks sysfs about the device that holds a path.
func sectorSize(name string) int {
	var s unix.Stat_t
	if unix.Stat(name, &s) != nil {
		return defaultSectorSize
	}

	// File systems such as Btrfs, ZFS and NFS have no single device, and so no entry.
	entry := fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(uint64(s.Dev)), unix.Minor(uint64(s.Dev)))
	device, err := filepath.EvalSymlinks(entry)
	if err != nil {
		return defaultSectorSize
	}
	return deviceSectorSize(os.DirFS("/"), strings.TrimPrefix(device, "/"))
}

// deviceSectorSize returns the physical sector size of the disk or partition with a directory in sysfs.
func deviceSectorSize(root fs.FS, device string) int {
	const attribute = "queue/physical_block_size"
	size, ok := number(root, path.Join(device, attribute))
	if !ok { // a partition's directory is inside its disk's directory
		size, ok = number(root, path.Join(path.Dir(device), attribute))
	}

	if !ok || size < MinSectorSize || bits.OnesCount64(uint64(size)) != 1 {
		return defaultSectorSize
	}
	return int(min(size, MaxSectorSize))
}
