package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"
)

// A cleaning removes a record because of a later one, so a truncation between the two would lose the key. The segments do not
// tell how far a cleaning has looked, and the journal learns it up to half a minute later. A failover follows a crash, so
// the name of an empty file says it, before the first segment is replaced.

const reachExtension = ".cleaned"

// storeReach makes it durable that a cleaning has used the records before an offset. change is held.
func (lc *LogCompactor) storeReach(reach int64) error {
	if reach <= lc.reach {
		return nil
	}

	f, err := lc.d.fs.Create(lc.path(reachName(reach)))
	if err == nil {
		err = f.Close()
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := lc.store.syncNames(); err != nil {
		return lc.wrote(err)
	}

	lc.dropReaches(reach)
	lc.reach = reach
	return nil
}

// dropReaches removes the files for offsets before one. A file that stays only overstates the reach, so errors are ignored.
// change is held.
func (lc *LogCompactor) dropReaches(before int64) {
	lc.reach = 0

	stored, _ := lc.dir().reaches()
	for _, reach := range stored {
		if reach < before {
			_ = lc.d.fs.Remove(lc.path(reachName(reach)))
		}
	}
}

func reachName(reach int64) string { return fmt.Sprintf("%020d%s", reach, reachExtension) }

// reaches returns the offsets that storeReach has stored.
func (p partitionDir) reaches() (all []int64, err error) {
	list, err := p.d.fs.List(p.path(""))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	for _, e := range list {
		number, isReach := strings.CutSuffix(e.Name(), reachExtension)
		if reach, err := strconv.ParseInt(number, 10, 64); isReach && err == nil {
			all = append(all, reach)
		}
	}
	return all, err
}
