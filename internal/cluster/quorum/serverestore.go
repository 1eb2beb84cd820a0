package quorum

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// restoreQuery is what a node with damaged metadata asks another one, in a tagged field of FetchSnapshot. Every node answers,
// also without a leader, with uncommitted entries, and while it is damaged itself. The zero value asks for the inventory.
type restoreQuery struct {
	Entries  *run     `json:"entries,omitzero"`  // the answer has at least the first of them
	Snapshot *entryID `json:"snapshot,omitzero"` // the answer has maxFetch bytes from Position on, or the rest
	Position int64    `json:"position,omitzero"`
}

// serveRestore answers an encoded restoreQuery.
func (srv *server) serveRestore(query []byte) *wire.FetchSnapshotResponse {
	var q restoreQuery
	if json.Unmarshal(query, &q) != nil || q.Position < 0 {
		return &wire.FetchSnapshotResponse{ErrorCode: int16(code.InvalidRequest)}
	}

	data, err := srv.answerRestore(q)
	if err != nil {
		return &wire.FetchSnapshotResponse{ErrorCode: int16(code.KafkaStorageError)}
	}
	return &wire.FetchSnapshotResponse{Tags: wire.OneTag(tagged.Restore, data)}
}

// answerRestore returns what a query asks for. It reads the disk, or waits for the loop.
func (srv *server) answerRestore(q restoreQuery) ([]byte, error) {
	switch {
	case q.Entries != nil:
		return srv.readRun(*q.Entries)
	case q.Snapshot != nil:
		snap := q.Snapshot.snapshot()
		if q.Position == 0 {
			if _, _, err := srv.snaps.load(snap, srv.opt.ClusterID); err != nil {
				srv.reportDamage(damage{snap: snap, err: err})
				return nil, err
			}
		}
		_, piece, err := srv.piece(snap, q.Position, maxFetch)
		return piece, err
	}

	inv := srv.inventory()
	if inv == nil {
		return nil, errors.New("the loop has not answered")
	}
	return json.Marshal(inv)
}

// readRun returns the first batches of a run.
func (srv *server) readRun(r run) ([]byte, error) {
	log := srv.opt.Log
	if start, end := log.Bounds(); r.First < uint64(start) || r.First > r.Last || r.Last >= uint64(end) {
		return nil, code.OffsetOutOfRange
	}

	b, err := log.Read(nil, int64(r.First), int64(r.Last)+1, maxFetch)
	if err == nil {
		b, err = intact(log, b, int64(r.First))
	}
	if err != nil {
		srv.reportDamage(damage{index: r.First, err: err})
	}
	return b, err
}

// inventory returns this node's inventory, or nil if the loop does not get to it in time. What the loop has published would
// not do: it may have sent messages of a later term or with later entries since.
func (srv *server) inventory() *inventory {
	if inv := srv.damaged.Load(); inv != nil {
		return inv
	}

	done := make(chan *inventory, 1)
	if !srv.inbox.put(func(i *inbox) { i.inventories = append(i.inventories, done) }) {
		return nil
	}

	timeout := time.NewTimer(srv.opt.Starvation.Stretch(srv.opt.ElectionTimeout, time.Now()))
	defer timeout.Stop()
	select {
	case inv := <-done:
		return inv
	case <-timeout.C:
		return nil
	}
}
