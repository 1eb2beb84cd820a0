package walbinding

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/disk"
)

const (
	// commitFile has the number of a commit that the separate log is known to have. It consists of two slots of one sector, which
	// are overwritten in turn. So an update needs no space, and a torn write leaves the number before it.
	commitFile = "klamm.wal.commit"
	// commitVersion is the kind of the frame in a slot.
	commitVersion byte = 1
)

// commitSlots is the open commitFile.
type commitSlots struct {
	file   disk.File // nil if it is closed
	slot   []byte
	next   int // the slot that is written next
	commit uint64
}

// encode fills c.slot.
func (c *commitSlots) encode(id string, commit uint64) {
	framing.Append(c.slot[:0], commitVersion, func(b []byte) []byte {
		return append(binary.BigEndian.AppendUint64(b, commit), id...)
	})
}

// create creates the file for a log without commits.
func (c *commitSlots) create(f disk.FS, dir, id string) error {
	c.slot = make([]byte, f.SectorSize(dir))
	c.encode(id, 0)

	name := path.Join(dir, commitFile)
	if err := disk.ReplaceFile(f, name, append(c.slot, c.slot...)); err != nil {
		return err
	}

	file, err := f.Open(name)
	if err == nil {
		c.file = file
	}
	return err
}

// readCommit returns the highest number that dir has recorded for a log.
func readCommit(f disk.FS, dir, id string) (commit uint64, err error) {
	name := path.Join(dir, commitFile)
	b, err := disk.ReadFile(f, name, 2*disk.MaxSectorSize)
	if err != nil {
		return 0, err
	}

	const head = 1 + 8
	err = fmt.Errorf("%s is damaged", name)
	for _, slot := range [][]byte{b[:len(b)/2], b[len(b)/2:]} {
		if p, _ := framing.Next(slot); len(p) > head && p[0] == commitVersion && string(p[head:]) == id {
			commit = max(commit, binary.BigEndian.Uint64(p[1:]))
			err = nil
		}
	}
	return commit, err
}

// RecordCommit makes it durable how far the separate log has come, so that the next start recognizes an older copy of it.
func (b *Binding) RecordCommit() error {
	if !b.log.OnVolume() || b.opt.Bugs.NoCommitRecord {
		return nil
	}

	b.turn.Lock()
	defer b.turn.Unlock()

	c, commit := &b.commits, b.log.VolumeCommit()
	if c.file == nil || b.record.ID == "" || commit == c.commit {
		return nil
	}

	began := time.Now()
	c.encode(b.record.ID, commit)
	_, err := c.file.WriteAt(c.slot, int64(c.next*len(c.slot)))
	if errors.Is(err, disk.ErrFull) || errors.Is(err, disk.ErrNoDescriptor) {
		return err // the next call tries again
	}
	if err == nil {
		err = c.file.Sync()
	}
	if err != nil {
		return b.opt.Fail(fmt.Errorf("write %s: %w", c.file.Name(), err))
	}

	// The device of the segments has few other commits that would show the scheduler its latency.
	b.opt.Device.Committed(int64(len(c.slot)), time.Since(began))

	c.commit = commit
	c.next = 1 - c.next
	return nil
}
