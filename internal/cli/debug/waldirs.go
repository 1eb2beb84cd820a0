package debug

import (
	"fmt"

	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/storage/disk"
)

// checkWALDirs checks that each entry of klamm.wal.dirs is on a disk, and on another one than its log directory.
func checkWALDirs(cfg *nodeconfig.Config) (checks []check) {
	const remedy = "mount a second disk there, or remove " + nodeconfig.KeyWALDirs
	system := disk.OS()

	for i, dir := range cfg.WALDirs {
		logDir := cfg.LogDirs[i]

		result := check{"wal_dirs", warn, "", remedy}
		switch {
		case disk.DeviceOf(system, existing(dir)) == disk.DeviceOf(system, existing(logDir)):
			result.Detail = fmt.Sprintf("%s is on the same volume as %s, which gains nothing", dir, logDir)
		case disk.Volatile(system, existing(dir)):
			result.Detail = dir + " is in memory, where a power failure would lose acknowledged records"
		default:
			result = check{"wal_dirs", ok, fmt.Sprintf("%s and %s are on different volumes", dir, logDir), ""}
		}
		checks = append(checks, result)
	}
	return checks
}
