package commitlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path"
	"strconv"
	"time"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/disk"
)

// This file has what a log directory stores about a separate write-ahead log. docs/reference/format/write-ahead-log.md has the
// formats.

// walRecord is the part of meta.properties about a separate write-ahead log. The zero value means that the log directory is
// complete by itself.
type walRecord struct {
	dir  string // DirOptions.WALDir when the log was created
	id   string // of the log that the next start needs, or ""
	lost string // the id of a log that a start has done without, until Dir.ForgetLostWAL
}

func (r walRecord) append(b []byte) []byte {
	if r.id != "" {
		b = fmt.Appendf(b, "wal.dir=%q\nwal.id=%s\n", r.dir, r.id)
	}
	if r.lost != "" {
		b = fmt.Appendf(b, "wal.lost=%s\n", r.lost)
	}
	return b
}

// parseWALRecord reads the properties of a directory with walFormat.
func parseWALRecord(p map[string]string) (r walRecord, ok bool) {
	r = walRecord{id: p["wal.id"], lost: p["wal.lost"]}
	if r.id == "" {
		return r, r.lost != ""
	}
	if _, err := strconv.ParseUint(r.id, 16, 64); err != nil {
		return r, false
	}

	var err error
	r.dir, err = strconv.Unquote(p["wal.dir"])
	return r, err == nil
}

// recordWAL changes the record durably. On a full disk it uses the space of the ballast.
func (d *Dir) recordWAL(change func(*walRecord)) error {
	s := &d.separate
	s.turn.Lock()
	defer s.turn.Unlock()

	m := d.meta
	m.wal = s.record
	change(&m.wal)
	if m.wal == s.record {
		return nil
	}

	err := writeMeta(d.fs, d.path, m)
	if errors.Is(err, disk.ErrFull) && d.space.RemoveBallast() {
		err = writeMeta(d.fs, d.path, m)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path.Join(d.path, metaFile), err)
	}

	s.record = m.wal
	return nil
}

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

// recordCommit makes it durable how far the separate log has come, so that the next start recognizes an older copy of it.
func (d *Dir) recordCommit() error {
	if !d.separateWAL() || d.hooks.noCommitRecord {
		return nil
	}

	s := &d.separate
	s.turn.Lock()
	defer s.turn.Unlock()

	c, commit := &s.commits, d.wal.VolumeCommit()
	if c.file == nil || s.record.id == "" || commit == c.commit {
		return nil
	}

	began := time.Now()
	c.encode(s.record.id, commit)
	_, err := c.file.WriteAt(c.slot, int64(c.next*len(c.slot)))
	if errors.Is(err, disk.ErrFull) || errors.Is(err, disk.ErrNoDescriptor) {
		return err // the next call tries again
	}
	if err == nil {
		err = c.file.Sync()
	}
	if err != nil {
		return d.fail(fmt.Errorf("write %s: %w", c.file.Name(), err))
	}

	// The device of the segments has few other commits that would show the scheduler its latency.
	d.device.Committed(int64(len(c.slot)), time.Since(began))

	c.commit = commit
	c.next = 1 - c.next
	return nil
}
