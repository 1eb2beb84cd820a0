package materialize

import (
	"encoding/binary"
	"slices"
)

// undoBlockBytes is the size from which a block of the undo log is stored.
const undoBlockBytes = 256 << 10

// undoLog has each key that was set since the last checkpoint, with the value that it had before. It is only stored if the
// changes are too many for one commit.
type undoLog struct {
	block  []byte
	blocks uint64 // in the store
	// isUnfinished says that the store has the key of the unfinishedSpace.
	isUnfinished bool
}

// remember must be called before a key is set. Its value so far may be nil.
func (l *undoLog) remember(key, before []byte) {
	for _, data := range [...][]byte{key, before} {
		l.block = append(binary.AppendUvarint(l.block, uint64(len(data))), data...)
	}
}

// relieve commits between two checkpoints, if the changes would not fit in memory otherwise.
func (l *committer) relieve() {
	if l.Load() < 1 && len(l.block) < undoBlockBytes {
		return
	}

	l.Insert(binary.BigEndian.AppendUint64([]byte{undoSpace}, ^l.blocks), l.block)
	l.block = l.block[:0]
	l.blocks++

	if !l.isUnfinished {
		l.isUnfinished = true
		l.Insert([]byte{unfinishedSpace}, []byte{1})
	}
	l.commit()
}

// rollBack returns to the last checkpoint, and reports whether it has changed the store. It can be interrupted and repeated.
func (l *committer) rollBack() (changed bool) {
	l.isUnfinished = l.Get([]byte{unfinishedSpace}) != nil

	l.drain(undoSpace, l.commit, func(_, block []byte) {
		changed = true
		if l.isUnfinished {
			l.undo(block)
		}
	})

	return changed || l.isUnfinished
}

func (l *committer) undo(block []byte) {
	next := func() (data []byte) {
		size, start := binary.Uvarint(block)
		if size > 0 {
			data = block[start:][:size]
		}

		block = block[start+len(data):]
		return data
	}

	var entries [][2][]byte
	for len(block) > 0 {
		entries = append(entries, [2][]byte{next(), next()})
	}

	for _, e := range slices.Backward(entries) {
		l.Set(e[0], e[1])
	}
}
