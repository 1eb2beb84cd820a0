package materialize

import (
	"encoding/json"
	"fmt"
	"slices"
)

// version is the version of the keys and values below. docs/reference/format/views.md describes them.
const version = 1

// The first byte of a key in the store.
const (
	headSpace     = 'h'
	positionSpace = 'i' // for each input partition
	pendingSpace  = 'p' // changes of the result that its index lacks
	indexSpace    = 'r' // the result as its topic has it
	programSpace  = 's'
	undoSpace     = 'u' // the blocks of the undo log, the latest first
	// unfinishedSpace has one key, while the store has changes from after the last checkpoint.
	unfinishedSpace = 'x'
)

// head is what a run has to remember, apart from the positions of its inputs.
type head struct {
	Status
	Version int    `json:"version"`
	Rules   string `json:"rules"`
	// Mark is State.Mark.
	Mark string `json:"mark,omitempty"`
	// Hidden says that the result is from before the view has joined its pool, so the status does not call it ready.
	Hidden bool `json:"hidden,omitempty"`
	// Clock is State.Time in ms.
	Clock int64 `json:"clock"`
	// CaughtUp is a time, in ms, from before all unread records that can delete something from the state.
	CaughtUp int64      `json:"caughtUp"`
	Result   resultHead `json:"result"`
}

// committer commits the store. A checkpoint is a commit from which a run can continue. Any other commit has the values to go
// back to the last checkpoint.
type committer struct {
	Host
	head

	// offsets are from the last checkpoint, and describe returns them for the next.
	offsets  []Offset
	describe func() []Offset
	undoLog
	pages []*page // that no scan uses
}

// hostFailure is the panic for an error of the host.
type hostFailure struct{ err error }

func must(err error) {
	if err != nil {
		panic(hostFailure{err})
	}
}

// recoverHostFailure returns the error of such a panic, and passes others on. It must be deferred.
func recoverHostFailure(err *error) {
	switch p := recover().(type) {
	case nil:
	case hostFailure:
		*err = p.err
	default:
		panic(p)
	}
}

// load reads the head, and reports whether the store has one.
func (l *committer) load() (bool, error) {
	stored := l.Get([]byte{headSpace})
	if stored == nil {
		return false, nil
	}

	err := json.Unmarshal(stored, &l.head)
	switch {
	case l.Version > version:
		return true, fmt.Errorf("the state has version %d, and this server knows only %d; upgrade it", l.Version, version)
	case err != nil:
		return true, lost("the state is damaged: %v", err)
	}

	return true, nil
}

// checkSize notices a changelog that has lost records.
func (l *committer) checkSize() error {
	var size int64
	l.scan([]byte{indexSpace}, []byte{programSpace + 1}, func(key, value []byte) bool {
		size += int64(len(key) + len(value))
		return true
	})

	if size != l.StateBytes {
		return lost("the state has %d bytes instead of %d, so its changelog has lost records", size, l.StateBytes)
	}
	return nil
}

// checkpoint commits a store that agrees with the head and the positions.
func (l *committer) checkpoint() {
	l.beginCheckpoint()
	l.commit()
	l.endCheckpoint()
}

// beginCheckpoint makes the next commit a checkpoint. endCheckpoint must follow that commit.
func (l *committer) beginCheckpoint() {
	l.offsets = l.describe()
	l.block, l.blocks = nil, 0

	stored, _ := json.Marshal(l.head) // plain data
	l.Set([]byte{headSpace}, stored)
	if l.isUnfinished {
		l.Set([]byte{unfinishedSpace}, nil)
	}
}

// endCheckpoint deletes the undo log.
func (l *committer) endCheckpoint() {
	if l.isUnfinished {
		l.isUnfinished = false
		l.drain(undoSpace, l.commit, func(_, _ []byte) {})
		l.commit()
	}
}

func (l *committer) commit() {
	must(l.Commit(l.offsets))
	must(l.Wait(0, nil))
}

// replace sets a key that counts for the size of the state. before is its value so far, and nil means none.
func (l *committer) replace(key, before, after []byte) {
	l.StateBytes += int64(len(after) - len(before))

	switch {
	case before == nil && after == nil:
	case before == nil:
		l.StateBytes += int64(len(key))
		l.Insert(key, after)
	case after == nil:
		l.StateBytes -= int64(len(key))
		l.Set(key, nil)
	default:
		l.Set(key, after)
	}
}

// drain passes and deletes the keys of a space, and calls commit whenever that is due.
func (l *committer) drain(space byte, commit func(), each func(key, value []byte)) {
	l.scan([]byte{space}, []byte{space + 1}, func(key, value []byte) bool {
		each(key[1:], value)
		l.Set(key, nil)

		if l.Load() >= 1 {
			commit()
		}
		return true
	})
}

// page is a copy of some entries.
type page struct {
	data []byte
	ends []int // of each key and each value
}

func (p *page) reset() { p.data, p.ends = p.data[:0], append(p.ends[:0], 0) }

func (p *page) add(key, value []byte) {
	p.data = append(append(p.data, key...), value...)
	p.ends = append(p.ends, len(p.data)-len(value), len(p.data))
}

func (p *page) entries(yield func(key, value []byte) bool) {
	for at := p.ends; len(at) > 1; at = at[2:] {
		if !yield(slices.Clip(p.data[at[0]:at[1]]), slices.Clip(p.data[at[1]:at[2]])) {
			return
		}
	}
}

// scan is Store.Scan for a caller that uses the store meanwhile, and may commit. It must not change keys that are yet to come.
func (l *committer) scan(from, to []byte, each func(key, value []byte) bool) {
	read := func(fill func(key, value []byte) bool) { l.Scan(from, to, fill) }
	l.scanPages(read, func(last []byte) { from = append(last, 0) }, each)
}

// scanBackward is scan in descending order.
func (l *committer) scanBackward(from, to []byte, each func(key, value []byte) bool) {
	read := func(fill func(key, value []byte) bool) { l.ScanBackward(from, to, fill) }
	l.scanPages(read, func(last []byte) { to = slices.Clone(last) }, each)
}

// scanPages calls read for one page at a time. Between two pages, narrow gets the last key so far.
func (l *committer) scanPages(read func(fill func(key, value []byte) bool), narrow func(last []byte), each func(key, value []byte) bool) {
	const firstEntries, mostEntries, mostBytes = 16, 1024, 256 << 10

	p := new(page)
	if n := len(l.pages); n > 0 {
		p, l.pages = l.pages[n-1], l.pages[:n-1]
	}
	defer func() { l.pages = append(l.pages, p) }()

	for entries := firstEntries; ; entries = min(4*entries, mostEntries) {
		hasRoom := true
		p.reset()
		read(func(key, value []byte) bool {
			p.add(key, value)
			hasRoom = len(p.ends) < 2*entries && len(p.data) < mostBytes
			return hasRoom
		})

		var last []byte
		for key, value := range p.entries {
			last = key
			if !each(key, value) {
				return
			}
		}
		if hasRoom {
			return
		}

		narrow(last)
		must(l.Wait(0, nil))
	}
}

func keyIn[T string | []byte](space byte, key T) []byte {
	return append(append(make([]byte, 0, 1+len(key)), space), key...)
}

// wrap makes a value storable that may be nil or empty.
func wrap(value []byte) []byte {
	if value == nil {
		return []byte{0}
	}

	return keyIn(1, value)
}

func unwrap(stored []byte) []byte {
	if len(stored) == 0 || stored[0] == 0 {
		return nil
	}

	return stored[1:]
}
