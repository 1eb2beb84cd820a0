package walbinding

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/wal"
)

// kindAppend is the kind of all entries in the write-ahead log.
const kindAppend byte = 1

// Entry is an append in the write-ahead log of an earlier process.
type Entry struct {
	// SegmentID is the segment that it went to, and Topic the id of its topic.
	layout.SegmentID
	Topic [16]byte
	// Pos is its position in the segment, and End the offset after its last batch.
	Pos, End int64
	// Durable is the offset below which everything was durable.
	Durable int64

	// Batches reads the whole entry, in which the batches follow the first Head bytes.
	Batches interface {
		io.ReaderAt
		Len() int
	}
	Head int64
}

// AppendHead appends what the write-ahead log has of an append besides its batches. They begin at position pos and end at
// offset end. Everything below offset point was durable before.
func AppendHead(b []byte, id layout.ID, s layout.SegmentID, pos, point, end int64) []byte {
	b = append(b, kindAppend)
	b = layout.AppendID(b, id)
	for _, v := range [...]int64{s.Base, int64(s.Gen), pos, point, end} {
		b = binary.AppendUvarint(b, uint64(v))
	}
	return b
}

var errEntry = errors.New("an entry is malformed, although its checksum is right; it may be from a newer version of klamm")

// Intact reports whether b is an entry with intact batches.
func Intact(b []byte) bool {
	s, _, ok := parseEntry(b)
	for b = b[s.Head:]; ok && len(b) > 0; {
		var batch record.Batch
		var err error
		batch, b, err = record.Next(b)
		ok = err == nil && batch.Check() == nil
	}
	return ok
}

// parseEntry returns an entry, except for batches, and the directory of its partition.
func parseEntry(b []byte) (s Entry, dir string, ok bool) {
	id, rest, ok := layout.ParseID(b[1:])
	if b[0] != kindAppend || !ok {
		return s, "", false
	}
	r := framing.NewReader(rest)
	s = Entry{
		SegmentID: layout.SegmentID{Base: r.Uint(), Gen: uint32(r.Uint31())},
		Topic:     id.TopicID, Pos: r.Uint(), Durable: r.Uint(), End: r.Uint(),
	}
	s.Head = int64(len(b) - len(r.Rest()))
	return s, id.Dir(), !r.Bad()
}

// ReadEntries returns the entries of a log by the directory of their partition. incomplete says that the start does without a
// part of the log.
func ReadEntries(old *wal.Old, incomplete bool) (map[string][]Entry, error) {
	entries := map[string][]Entry{}
	err := old.Each(func(b []byte, stored wal.Entry, last bool) error {
		e, name, ok := parseEntry(b)
		if !ok {
			return errEntry
		}

		e.Batches = stored
		switch {
		case stored.AfterGap && incomplete:
			// The entry must not vouch for the records before it. Then recovery ends the log at its first hole, so a follower
			// fetches the rest again. A log that continued after the hole would pass for complete.
			e.Durable = 0
		case !last:
			e.Durable = e.End
		}

		entries[name] = append(entries[name], e)
		return nil
	})
	return entries, err
}

// CopyToMemory returns a copy of entries that can still be read after their log is closed.
func CopyToMemory(entries []Entry) (copies []Entry, err error) {
	for _, e := range entries {
		b := make([]byte, e.Batches.Len())
		if n, err := e.Batches.ReadAt(b, 0); n < len(b) {
			return nil, fmt.Errorf("read the write-ahead log: %w", err)
		}

		e.Batches = bytes.NewReader(b)
		copies = append(copies, e)
	}
	return copies, nil
}
