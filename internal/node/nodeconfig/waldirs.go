package nodeconfig

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/klamm/klamm/internal/foundation/config"
)

// The keys for a write-ahead log on a volume of its own.
const (
	KeyWALDirs       = "klamm.wal.dirs"
	KeyWALRepair     = "klamm.wal.repair"
	KeyWALAcceptLoss = "klamm.wal.accept.loss"
)

// walDirs sets the directories of the write-ahead logs. The log directories are set.
func (r *reader) walDirs(cfg *Config) {
	dirs := config.SplitList(r.value(KeyWALDirs))
	if len(dirs) == 1 {
		dirs = slices.Repeat(dirs, len(cfg.LogDirs))
	}
	if len(dirs) > 0 && len(dirs) != len(cfg.LogDirs) {
		r.fail(KeyWALDirs, fmt.Sprintf("it has %d directories, and log.dirs has %d", len(dirs), len(cfg.LogDirs)),
			"list one directory, or one for each of log.dirs")
		return
	}

	for _, dir := range dirs {
		if i := slices.IndexFunc(cfg.Dirs(), func(logDir string) bool { return within(dir, logDir) }); i >= 0 {
			r.fail(KeyWALDirs, fmt.Sprintf("%s is part of the log directory %s", dir, cfg.Dirs()[i]),
				"name a directory on another volume, or remove the key")
			return
		}
		cfg.WALDirs = append(cfg.WALDirs, filepath.Clean(dir))
	}
}

// within reports whether dir is parent or below it.
func within(dir, parent string) bool {
	dir, _ = filepath.Abs(dir)
	parent, _ = filepath.Abs(parent)
	below, err := filepath.Rel(parent, dir)
	return err == nil && filepath.IsLocal(below)
}

// RepairsWAL reports whether the node may do without a lost write-ahead log where other replicas have its records.
func (c *Config) RepairsWAL() bool {
	return c.Keys.Bool(config.Broker, KeyWALRepair, config.Layers{Static: c.Static})
}

// AcceptsLoss reports whether the node may do without the write-ahead log with that id, even if that loses records.
func (c *Config) AcceptsLoss(id string) bool {
	return slices.Contains(config.SplitList(c.Value(KeyWALAcceptLoss)), id)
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
