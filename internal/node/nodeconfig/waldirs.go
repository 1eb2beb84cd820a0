package nodeconfig

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/klamm/klamm/internal/foundation/config"
)

// walDirs sets the directories of the write-ahead logs. The log directories are set.
func (r *reader) walDirs(cfg *Config) {
	const key = "klamm.wal.dirs"

	dirs := config.SplitList(r.value(key))
	if len(dirs) == 1 {
		dirs = slices.Repeat(dirs, len(cfg.LogDirs))
	}
	if len(dirs) > 0 && len(dirs) != len(cfg.LogDirs) {
		r.fail(key, fmt.Sprintf("it has %d directories, and log.dirs has %d", len(dirs), len(cfg.LogDirs)),
			"list one directory, or one for each of log.dirs")
		return
	}

	for _, dir := range dirs {
		cfg.WALDirs = append(cfg.WALDirs, filepath.Clean(dir))
	}
}

// WALDir returns the directory for the write-ahead log of a log directory, and how many log directories share it.
// It returns "" if the log directory holds its own.
func (c *Config) WALDir(logDir string) (dir string, sharers int) {
	i := slices.Index(c.LogDirs, logDir)
	if i < 0 || len(c.WALDirs) == 0 {
		return "", 0
	}

	for _, other := range c.WALDirs {
		if other == c.WALDirs[i] {
			sharers++
		}
	}
	return c.WALDirs[i], sharers
}
