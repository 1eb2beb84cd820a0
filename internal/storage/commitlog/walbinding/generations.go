package walbinding

import (
	"maps"
	"sync"

	"github.com/klamm/klamm/internal/storage/wal"
)

// generations has the deleted logs of which the write-ahead log may still have entries. If such a partition comes back, its
// segments begin with a new generation, so that no recovery takes those entries for its own.
type generations struct {
	mu     sync.Mutex
	byName map[string]deletedLog
}

type deletedLog struct {
	next uint32 // the first generation that it has not used
	last uint64 // the last commit with its entries
}

// NoteDeleted notes the generation of a log that is being deleted. name is its directory's.
func (b *Binding) NoteDeleted(name string, place *wal.Place, gen uint32) {
	last := b.log.Last(place)
	if last == 0 || b.opt.Bugs.KeepGone {
		return
	}
	first := b.log.First()

	g := &b.generations
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.byName == nil {
		g.byName = map[string]deletedLog{}
	}
	if len(g.byName)%1000 == 999 {
		maps.DeleteFunc(g.byName, func(_ string, l deletedLog) bool { return l.last < first })
	}
	g.byName[name] = deletedLog{next: gen + 1, last: last}
}

// FirstGeneration returns the least generation that the log in a directory with that name may give to new segments.
func (b *Binding) FirstGeneration(name string) uint32 {
	g := &b.generations
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.byName[name].next
}
