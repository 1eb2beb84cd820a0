package commitlog

import (
	"fmt"
	"sync"
)

// leavers are the logs whose directories could not be renamed yet, mostly because the journal's disk was full.
type leavers struct {
	// mu is held during each attempt, so that none takes the files of a log that is being opened.
	mu     sync.Mutex
	byName map[string]leaver
}

type leaver struct {
	id  ID
	why string
}

// cancel makes sure that a directory stays.
func (ls *leavers) cancel(name string) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	delete(ls.byName, name)
}

func (ls *leavers) add(l leaver) {
	ls.mu.Lock()
	defer ls.mu.Unlock()

	if ls.byName == nil {
		ls.byName = map[string]leaver{}
	}
	ls.byName[l.id.Dir()] = l
}

// leave ends a log and renames its directory. If that fails, it is tried again until the log is opened.
func (d *Dir) leave(id ID, why string) error {
	d.leavers.cancel(id.Dir())

	err := d.tryToLeave(id, why)
	if err != nil {
		d.leavers.add(leaver{id, why})
		return storageError(fmt.Errorf("move %s aside: %w", id.Dir(), err))
	}
	return nil
}

// leaveAgain repeats the calls of leave that have failed.
func (d *Dir) leaveAgain() {
	ls := &d.leavers
	ls.mu.Lock()
	defer ls.mu.Unlock()

	for name, l := range ls.byName {
		if d.tryToLeave(l.id, l.why) == nil {
			delete(ls.byName, name)
		}
	}
}

func (d *Dir) tryToLeave(id ID, why string) error {
	l, err := d.detach(id)
	if err != nil {
		return err
	}

	err = d.moveAside(l, why)
	if err != nil {
		// The journal may keep an old unit, which neither Open nor a start after a clean stop must trust.
		_ = d.unusable(l, err)
	}
	return err
}

// detach forgets a log, which may not be open, and returns it.
func (d *Dir) detach(id ID) (*Log, error) {
	name := id.Dir()
	d.mu.Lock()
	l := d.logs[name]
	if l == nil {
		l = d.found[name]
	}
	delete(d.logs, name)
	delete(d.found, name)
	d.mu.Unlock()
	if l == nil {
		l = d.newLog(id)
		u, err := d.journal.Unit(name)
		if err != nil {
			return nil, err
		}
		l.store.made = u != nil && len(u.Segments) > 0
	}
	return l, nil
}
