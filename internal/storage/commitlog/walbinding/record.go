package walbinding

import (
	"fmt"
	"strconv"
)

// Record is the part of meta.properties about a separate write-ahead log. The zero value means that the log directory is
// complete by itself.
type Record struct {
	// Dir is Options.VolumeDir when the log was created. It is empty if ID is.
	Dir string
	// ID identifies the log that the next start needs, or is "".
	ID string
	// Lost is the id of a log that a start has done without, until Binding.ForgetLost.
	Lost string
}

// Append appends the record's lines of meta.properties to b.
func (r Record) Append(b []byte) []byte {
	if r.ID != "" {
		b = fmt.Appendf(b, "wal.dir=%q\nwal.id=%s\n", r.Dir, r.ID)
	}
	if r.Lost != "" {
		b = fmt.Appendf(b, "wal.lost=%s\n", r.Lost)
	}
	return b
}

// ParseRecord reads the properties of a meta.properties that has a record.
func ParseRecord(p map[string]string) (r Record, ok bool) {
	r = Record{ID: p["wal.id"], Lost: p["wal.lost"]}
	if r.ID == "" {
		return r, r.Lost != ""
	}
	if _, err := strconv.ParseUint(r.ID, 16, 64); err != nil {
		return r, false
	}

	var err error
	r.Dir, err = strconv.Unquote(p["wal.dir"])
	return r, err == nil
}

// RecordStore keeps the record of a log directory.
type RecordStore interface {
	// Load reads the record from the disk.
	Load() (Record, error)
	// Save replaces it durably. After an error, the disk may have either.
	Save(Record) error
}

// changeRecord changes the record durably.
func (b *Binding) changeRecord(change func(*Record)) error {
	b.turn.Lock()
	defer b.turn.Unlock()

	record := b.record
	change(&record)
	if record == b.record {
		return nil
	}

	if err := b.opt.Store.Save(record); err != nil {
		return err
	}
	b.record = record
	return nil
}
