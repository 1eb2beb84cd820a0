package node

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"strings"

	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// markText is for people who find a mark and wonder what it is.
const markText = `# Written by klamm. It says that this directory holds the data of a node: %s
# If the directory is empty, the node does not start, because its disk may not be mounted.
# To start with an empty directory, run klamm format or delete this file.
`

// mark returns the name of the file in the directory above that says that dir, which is below, holds data.
func mark(above, dir string) string {
	below := strings.Trim(strings.TrimPrefix(dir, above), "/")
	return path.Join(above, "."+strings.ReplaceAll(below, "/", "-")+".klamm")
}

// ancestors returns the directories above dir, the nearest first. For a relative path it is only the nearest.
func ancestors(dir string) (all []string) {
	for above := path.Dir(dir); above != dir; above = path.Dir(above) {
		all = append(all, above)
		if !path.IsAbs(dir) || above == "/" {
			break
		}
	}
	return all
}

// MarkDirs leaves small files by which LostDir notices at the next start that a log directory is gone: one beside
// the directory, and one beside the mount point of its disk, as far as permissions allow. Call it once the node is
// ready.
func MarkDirs(cfg nodeconfig.Config, h Host) {
	for _, dir := range cfg.Dirs() {
		dir = filepath.ToSlash(dir)
		disk := device(h.Disk, dir)
		for i, above := range ancestors(dir) {
			other := device(h.Disk, above) != disk
			if i == 0 || other {
				if f, err := h.Disk.Create(mark(above, dir)); err == nil { // it may exist, or not be allowed
					_, _ = f.WriteAt(fmt.Appendf(nil, markText, dir), 0)
					_ = f.Close()
				}
			}
			if other {
				break
			}
		}
	}
}

// LostDir returns a log directory that is empty although the node has kept data there, and the file that says so. It
// returns "" if there is none. If the node started all the same, it would create a new, empty cluster, or lose the
// partitions in that directory.
func LostDir(cfg nodeconfig.Config, h Host) (dir, saysSo string) {
	for _, dir := range cfg.Dirs() {
		if _, err := commitlog.ReadMeta(h.Disk, dir); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		dir = filepath.ToSlash(dir)
		for _, above := range ancestors(dir) {
			if _, err := h.Disk.Stat(mark(above, dir)); err == nil {
				return dir, mark(above, dir)
			}
		}
	}
	return "", ""
}
