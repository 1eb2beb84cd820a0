package walbinding

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/klamm/klamm/internal/storage/wal"
)

// CheckOnlyLog returns an error if the directory has another write-ahead log besides the one in use, whose entries nothing wipes.
// Only a failure leaves one, and only the operator can tell whether it is still needed.
func (b *Binding) CheckOnlyLog() error {
	if b.log.LeftVolume() {
		return fmt.Errorf("the write-ahead log in %s may still have the records, and its volume has failed; "+
			"repair or replace the volume, and restart the node", b.home)
	}

	b.turn.Lock()
	defer b.turn.Unlock()
	if b.onlyLog { // only a start sets a log aside
		return nil
	}

	homes, err := b.homes()
	if err != nil {
		return err
	}
	for _, home := range append(homes, b.dir) {
		kept, err := wal.Kept(b.fs, home)
		if err != nil {
			return err
		}
		if kept != "" {
			return fmt.Errorf("%s may still have the records: it was kept because a partition could not be recovered; "+
				"delete it once that partition works or has been replaced", kept)
		}
	}

	b.onlyLog = true
	return nil
}

// homes returns the homes of this directory's logs in Options.VolumeDir. It makes it durable that the others were removed.
func (b *Binding) homes() (homes []string, err error) {
	root := b.opt.VolumeDir
	if root == "" {
		return nil, nil
	}

	list, err := b.fs.List(root)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	for _, e := range list {
		if home := path.Join(root, e.Name()); strings.HasPrefix(home, Home(b.opt.DirectoryID, root, "")) {
			homes = append(homes, home)
		}
	}
	return homes, b.fs.SyncDir(root)
}
