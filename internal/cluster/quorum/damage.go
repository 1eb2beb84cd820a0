package quorum

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// maxMend is the size of the largest damaged entry that is repaired: see record.Batch.Mend. Most entries
// have 100 to 300 bytes.
const maxMend = 1 << 10

// readLog reads everything behind the newest snapshot, because raft cannot go on when it meets damage later.
// For a sole voter all of it is committed, so this is the replay. When one byte of an entry has changed, a
// sole voter repairs it: a snapshot of what the log says takes the log's place. Other damage is a refusal,
// and nothing is changed.
func (st *store) readLog() error {
	if !st.membership.alone() {
		start, _ := st.opt.Log.Bounds() // other nodes may need the entries before the snapshot
		if scan := st.scanLog(start); scan.damage != nil {
			return st.refuse(scan.damage)
		}
		return nil
	}
	mended, err := st.walk(func(entries []*raftpb.Entry) error {
		for len(entries) > 0 && st.membership.alone() {
			n := 1 + slices.IndexFunc(entries, func(e *raftpb.Entry) bool { return e.GetType() != raftpb.EntryNormal })
			if n == 0 {
				n = len(entries)
			}
			if err := st.replay(entries[:n]); err != nil {
				return err
			}
			entries = entries[n:]
		}
		return nil // what follows a change of the voters may not be committed
	})
	if err != nil {
		return err
	}
	if !st.membership.alone() && (mended || len(st.opt.Log.Damage()) > 0) {
		return st.refuse(errors.New("the metadata log is damaged"))
	}
	if mended || len(st.opt.Log.Damage()) > 0 { // or there is damage before the snapshot, where nobody reads
		st.held = nil // of a decision that was not finished; nobody was answered
		w := st.snaps.take(st.image, st.membership.members, 0, time.Now())
		if w.err != nil {
			return w.err
		}
		if err := errors.Join(st.snaps.add(w.snap), st.raft.install(w.snap)); err != nil {
			return err
		}
		st.snaps.grown = 0
	}
	st.commit, st.raft.delivered = max(st.commit, st.applied), st.applied
	st.raft.hard.Commit = new(st.commit)
	return nil
}

// walk calls visit with the entries behind the newest snapshot, in order, and reports whether one of them
// was mended.
func (st *store) walk(visit func([]*raftpb.Entry) error) (mended bool, err error) {
	newest := st.snaps.newest()
	_, end := st.opt.Log.Bounds()
	at, term := int64(newest.index)+1, newest.term
	for at < end {
		b, err := st.opt.Log.Read(nil, at, end, 1<<20)
		next := int64(0) // behind the damage
		if d := (*commitlog.Damage)(nil); errors.As(err, &d) {
			if !st.membership.alone() {
				return false, st.refuse(damageAt(d, at))
			}
			if b, err = st.mend(d, at, term); err != nil {
				return false, st.refuse(err)
			}
			st.log.Warn("one byte of the metadata log had changed on the disk; the checksum told what it was",
				"event", "metadata_log_mended", "path", d.Path, "position", d.Position, "offset", at)
			mended, next = true, d.To
		}
		if err != nil {
			return false, fmt.Errorf("quorum: the cluster's metadata cannot be read: %w", err)
		}
		var entries []*raftpb.Entry
		for len(b) > 0 {
			batch, rest, err := record.Next(b)
			if err != nil {
				return false, st.refuse(fmt.Errorf("the metadata log at offset %d: %w", at, err))
			}
			if batch.BaseOffset() != at {
				// Of the last entry only the offset itself tells where it is, and the CRC does not cover it.
				if batch.NextOffset() != end {
					return false, st.refuse(fmt.Errorf("the metadata log has no record at offset %d", at))
				}
				mended, next = true, end
			}
			b, term = rest, uint64(batch.LeaderEpoch())
			place(batch, 0, 0)
			e, err := newEntry(uint64(at), term, batch)
			if err != nil {
				return false, st.refuse(err)
			}
			entries = append(entries, e)
			at++
		}
		at = max(at, next)
		if err := visit(entries); err != nil {
			return false, err
		}
	}
	return mended, nil
}

// mendFirstSnapshot repairs one changed byte in the snapshot that the cluster began with, and reports whether it could. There
// is no older snapshot to fall back on, and nothing else says who votes.
func (st *store) mendFirstSnapshot(s snapshot, reason error) bool {
	b, err := st.snaps.bytes(s)
	if err != nil || len(b) > 4*maxMend {
		return false
	}
	for rest, offset := b, int64(0); len(rest) > 0; {
		batch := mendBatch(rest)
		if batch == nil {
			return false
		}
		place(batch, uint64(offset), s.term)
		rest, offset = rest[len(batch):], batch.NextOffset()
	}
	if _, _, err := parseSnapshot(b, s, st.opt.ClusterID); err != nil || st.snaps.write(s, b) != nil {
		return false
	}
	st.log.Warn("one byte of the first snapshot of the metadata had changed on the disk; the checksum told what it was",
		"event", "metadata_log_mended", "path", st.opt.Path, "err", reason)
	return true
}

// mendBatch repairs one changed byte of the batch that b begins with, in place, and returns the batch, or nil.
func mendBatch(b []byte) record.Batch {
	for size := record.HeaderSize; size <= len(b); size++ { // the length field may be what has changed
		batch := record.Batch(slices.Clone(b[:size]))
		binary.BigEndian.PutUint32(batch[record.LogOverhead-4:], uint32(size-record.LogOverhead))
		stated := bytes.Equal(batch, b[:size])
		if stated && batch.Mend() || !stated && batch.Check() == nil {
			copy(b, batch)
			return b[:size]
		}
	}
	return nil
}

// damageAt describes damage that a read at an offset has met.
func damageAt(d *commitlog.Damage, offset int64) error {
	return fmt.Errorf("%s is damaged at byte %d, where the record at offset %d is", d.Path, d.Position, offset)
}

// mend returns the entry at an offset as it was before one of its bytes changed. term is that of the entry before.
func (st *store) mend(d *commitlog.Damage, offset int64, term uint64) ([]byte, error) {
	reason := damageAt(d, offset)
	_, end := st.opt.Log.Bounds()
	last := d.To == end
	if d.From != offset || d.To != offset+1 && !last || d.Bytes < record.HeaderSize || d.Bytes > maxMend {
		return nil, reason
	}
	f, err := st.opt.FS.Open(d.Path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // nothing was written
	// Behind the last entry the file has zeros, and the entry may end with some.
	raw := make([]byte, d.Bytes+16)
	n, err := f.ReadAt(raw, d.Position)
	if int64(n) < d.Bytes || err != nil && err != io.EOF {
		return nil, errors.Join(reason, err)
	}
	for size := int(d.Bytes); size <= n; size++ {
		b := record.Batch(append([]byte(nil), raw[:size]...))
		b.SetBaseOffset(offset)
		if e := b.LeaderEpoch(); e < int32(term) || e > st.opt.Log.EpochAt(end-1) {
			b.SetLeaderEpoch(int32(term))
		}
		if b.Mend() {
			if _, err := decode(b); err == nil {
				return b, nil
			}
		}
		if !last || size < n && raw[size] != 0 {
			break
		}
	}
	return nil, reason
}
