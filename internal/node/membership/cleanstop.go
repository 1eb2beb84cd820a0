package membership

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/storage/disk"
)

// cleanStop is the file that a clean stop leaves in the directory of the metadata log.
// It holds the broker's epoch, which proves to the controller that nothing was lost
// (KIP-966). The next start removes it at once, as a crash from then on is not a clean
// stop (KAFKA-10471).
const cleanStop = "clean-stop"

// TakeCleanStop reads and removes the epoch that a clean stop has left. It returns -1 if there is none.
func TakeCleanStop(d disk.FS, dir string) (epoch int64, err error) {
	name := path.Join(dir, cleanStop)
	f, err := d.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return -1, nil
	}
	if err != nil {
		return -1, err
	}
	b := make([]byte, 20)
	n, _ := f.ReadAt(b, 0)
	if err := f.Close(); err != nil {
		return -1, err
	}
	if err := d.Remove(name); err != nil {
		return -1, err
	}
	if err := d.SyncDir(dir); err != nil {
		return -1, err
	}
	epoch, err = strconv.ParseInt(strings.TrimSpace(string(b[:n])), 10, 64)
	if err != nil {
		return -1, nil // not written completely, so the stop was not clean
	}
	return epoch, nil
}

// LeaveCleanStop writes the epoch to disk. Everything else must be there already.
func LeaveCleanStop(d disk.FS, dir string, epoch int64) error {
	f, err := d.Create(path.Join(dir, cleanStop))
	if err != nil {
		return err
	}
	_, err = f.WriteAt(fmt.Appendln(nil, epoch), 0)
	err = errors.Join(err, f.Sync(), f.Close())
	return errors.Join(err, d.SyncDir(dir))
}
