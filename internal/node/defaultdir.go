package node

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// CheckDirs refuses a new node whose configuration names no directory for its data. Kafka's default is in /tmp, which most
// systems empty at a reboot or after some days. A node that has data there already may start. CheckDirs changes nothing.
func CheckDirs(cfg nodeconfig.Config, h Host) error {
	if !cfg.DirsByDefault {
		return nil
	}

	// The start reports any other error, with its own remedy.
	if _, err := commitlog.ReadMeta(h.Disk, cfg.LogDirs[0]); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return fmt.Errorf("log.dirs is not set, and the system may delete the data in the default, %s; "+
		"write log.dirs=/var/lib/klamm, or another directory on a persistent disk", cfg.LogDirs[0])
}
