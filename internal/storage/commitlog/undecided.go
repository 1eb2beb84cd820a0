package commitlog

import (
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/storage/commitlog/journal"
)

// A replay rebuilds the outcome of transactions from their markers. If it finds damage while a transaction is open, the damaged
// bytes may have been its marker. The producer's next marker then seems to end it, and may say the opposite: readers would get
// aborted records, or silently miss committed ones. So the records from that transaction's first offset up to the damage are
// undecided, and nobody who needs to know which records are committed gets them.

// undecidedFile stands for the file in a unit's entry that says where the undecided records before some damage begin. No file has
// that name, and the entry has no offsets and no bytes, so an older release takes it for harmless damage, and keeps it.
const undecidedFile = "undecided"

// Undecided returns an error for the first undecided records from offset from up to offset to, or nil. Its From is where they
// begin, which may be before from, and its To is the end of the damage that follows them.
func (lt *LogTxns) Undecided(from, to int64) *Damage {
	if lt.store.held.Load() == nil { // the state lacks no batch
		return nil
	}

	lt.store.st.Lock()
	damage := lt.store.damage
	lt.store.st.Unlock()

	var first *Damage
	for _, d := range damage {
		begins := d.From - d.undecided
		if d.undecided == 0 || begins >= to || from >= d.From || first != nil && first.From <= begins {
			continue
		}

		reason := fmt.Errorf("offset %d may have ended a transaction that began at offset %d; read_uncommitted reads up to it",
			d.From, begins)
		first = &Damage{From: begins, To: d.To, Path: d.Path, Position: d.Position, Bytes: d.Bytes, reason: reason}
	}
	return first
}

// noteDamage adds damage at the end of what recovery has read so far.
func (r *recovery) noteDamage(d *Damage) {
	r.state.insertDamage(d.passedOver(r.prod.FirstOpen()))
}

// passedOver returns the damage as it is after a replay has passed over it. open is where the first transaction began that was
// open there, or -1.
func (d *Damage) passedOver(open int64) *Damage {
	passed := *d
	passed.tail, passed.undecided = d.From < d.To, 0
	if passed.tail && open >= 0 {
		passed.undecided = d.From - open
	}
	return &passed
}

// notePassedOver notes that the producers' state is being built without the batches of d; see passedOver for open. mu is held.
func (ss *segmentStore) notePassedOver(d *Damage, open int64) {
	ss.st.Lock()
	defer ss.st.Unlock()

	list := slices.Clone(ss.damage)
	for i, known := range list {
		if known.From == d.From && !known.tail {
			list[i] = known.passedOver(open)
		}
	}

	ss.setDamage(list)
	ss.stale = true
}

// undecidedEntry returns the entry that precedes the damage's own in a unit.
func (d *Damage) undecidedEntry() journal.Damage {
	begins := d.From - d.undecided
	return journal.Damage{File: undecidedFile, Pos: d.From, From: begins, To: begins}
}

// undecidedBefore returns how many offsets before damage at an offset are undecided, according to a unit's entries.
func undecidedBefore(entries []journal.Damage, offset int64) int64 {
	for _, e := range entries {
		if e.File == undecidedFile && e.Pos == offset {
			return offset - e.From
		}
	}
	return 0
}
