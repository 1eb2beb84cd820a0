// Package summaryfile reads and writes the summaries of sealed segments. A summary is what recovery would learn by reading its
// segment. It is a cache and is never synced: without it, the segment is read. docs/reference/format/segments.md has the format.
package summaryfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/leaderepoch"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/disk"
)

const (
	version = 1 // the kind of the first frame

	// DefaultSampleBytes is the usual Files.SampleBytes.
	DefaultSampleBytes = 4 << 10
	// usualHead is how much is read at first. Only hundreds of leader epochs make a head longer.
	usualHead = 512
)

// Files are the summaries in a partition's directory. The caller allows one writer of each summary at a time.
type Files struct {
	layout.Dir
	// SampleBytes is how much of each end of a segment its summary has a checksum of.
	SampleBytes int64
	Bugs        Bugs
}

// Bugs are faults that tests switch on, to check that the crash suite finds them.
type Bugs struct{ Stale, UncheckedPart bool }

// Head is the head of a summary file. Two parts follow it, which are read when they are needed.
type Head struct {
	layout.Segment
	// End is the offset where the next segment begins.
	End int64
	// Purged is an offset, at most End, from which on compaction had purged no tombstone or marker.
	Purged int64
	// Epochs are the leader epochs that have records in the segment.
	Epochs leaderepoch.History

	// AbortedCount is the number of aborted transactions whose markers are in the segment, and Longest the greatest distance
	// between the first offset and the marker of these. PutPending derives them, and the rest.
	AbortedCount, Longest int64

	sample   uint32   // see Files.sample
	aborted  filePart // follows the head
	snapshot filePart // follows aborted; empty if the producers' state at End was not known, or would be large beside the segment
}

// filePart is the place and the checksum of a part of a summary file.
type filePart struct {
	pos, size int64
	sum       uint32
}

// Snapshot is the state of producers and transactions at an offset.
type Snapshot struct {
	// Producers were in the heap, among them all with an open transaction, and Idle are the files with the others.
	Producers []producer.Producer
	Idle      []producer.IdleRef

	// HighWatermark is the log's at the time. Ended has the transactions whose markers were at or above it.
	HighWatermark int64
	Ended         []producer.Ended
}

// sample returns a checksum of the first and the last bytes of a segment's file, up to that size.
//
// Together with the name, the size and the next segment's base, it ties a summary to its segment. No release changes a durable
// byte of a segment and keeps all three: a truncation begins a new generation at an earlier offset, and a cleaner writes under a
// new name. The sample notices a file that somebody has replaced with another log's.
func (p Files) sample(name string, size int64) (uint32, error) {
	f, err := p.FS.Open(p.Path(name))
	if err != nil {
		return 0, err
	}
	defer f.Close()

	n := min(size, p.SampleBytes)
	b := make([]byte, 2*n)
	if _, err := disk.ReadFull(f, 0, b[:n]); err != nil {
		return 0, err
	}
	if _, err := disk.ReadFull(f, size-n, b[n:]); err != nil {
		return 0, err
	}
	return framing.Checksum(b), nil
}

// appendSummary appends a summary file to b. snapshot is the result of AppendSnapshot, or empty.
func appendSummary(b []byte, s Head, aborted []producer.Aborted, snapshot []byte) []byte {
	list := producer.AppendAborted(nil, aborted)

	b = framing.Append(b, version, func(b []byte) []byte {
		for _, v := range [...]int64{
			s.Base, int64(s.Gen), s.Until, s.Size, s.End, int64(s.sample),
			s.MaxTime, s.MaxTimeOffset, s.FirstTime, s.Appended, s.Purged,
			int64(len(aborted)), producer.LongestOf(aborted),
			int64(len(list)), int64(framing.Checksum(list)),
			int64(len(snapshot)), int64(framing.Checksum(snapshot)),
		} {
			b = binary.AppendVarint(b, v)
		}
		return leaderepoch.Append(b, s.Epochs)
	})
	return append(append(b, list...), snapshot...)
}

// parseHead returns the head at the beginning of b, or nil if it is not intact or has another version.
func parseHead(b []byte) *Head {
	p, size := framing.Next(b)
	if size == 0 || p[0] != version {
		return nil
	}

	r := framing.NewReader(p[1:])
	number := func() int64 { return r.Within(0, math.MaxInt64) }
	sum := func() uint32 { return uint32(r.Within(0, math.MaxUint32)) }

	s := new(Head)
	s.Base, s.Gen, s.Until = number(), sum(), number()
	s.Size, s.End = r.Within(0, layout.MaxSegmentBytes), number()
	s.sample = sum()
	s.MaxTime, s.MaxTimeOffset = r.Int(), r.Int()
	s.FirstTime, s.Appended = r.Int(), r.Int()
	s.Purged = number()
	s.AbortedCount, s.Longest = number(), number()
	s.aborted = filePart{pos: int64(size), size: r.Within(0, math.MaxUint32), sum: sum()}
	s.snapshot = filePart{pos: s.aborted.pos + s.aborted.size, size: r.Within(0, math.MaxUint32), sum: sum()}
	s.Epochs = leaderepoch.Read(r)

	if r.Bad() || !s.Epochs.Sorted() {
		return nil
	}
	return s
}

// AppendSnapshot appends the encoding of a snapshot to b.
func AppendSnapshot(b []byte, s Snapshot) []byte {
	b = producer.AppendList(b, s.Producers)
	b = producer.AppendIdleRefs(b, s.Idle)
	b = binary.AppendUvarint(b, uint64(s.HighWatermark))
	return producer.AppendEnded(b, s.Ended)
}

// ParseSnapshot returns nil if b is not what AppendSnapshot writes.
func ParseSnapshot(b []byte) *Snapshot {
	r := framing.NewReader(b)
	s := &Snapshot{
		Producers:     producer.ReadList(r),
		Idle:          producer.ReadIdleRefs(r),
		HighWatermark: r.Uint(),
		Ended:         producer.ReadEnded(r),
	}
	if r.Bad() {
		return nil
	}
	return s
}

// ReadHead returns the summary in a file, or nil unless it describes the segment with that id, which ends at offset end.
func (p Files) ReadHead(name string, id layout.SegmentID, end int64) (*Head, error) {
	b, err := p.ReadCache(name, 0, usualHead)
	if len(b) == usualHead {
		if size := framing.HeadSize + int64(binary.BigEndian.Uint32(b)); size > usualHead {
			b, err = p.ReadCache(name, 0, size)
		}
	}
	if err != nil {
		return nil, err
	}

	s := parseHead(b)
	if s != nil && p.Bugs.Stale {
		return s, nil
	}
	if s == nil || s.SegmentID != id || s.End != end {
		return nil, nil
	}

	sample, err := p.sample(id.LogName(), s.Size)
	if errors.Is(err, disk.ErrNoDescriptor) {
		return nil, fmt.Errorf("%w: %w", code.KafkaStorageError, err)
	}
	if err != nil || sample != s.sample {
		return nil, nil
	}
	return s, nil
}

// ReadSnapshot returns the encoded snapshot in a summary file, or nil if it has no intact one.
func (p Files) ReadSnapshot(name string, s *Head) ([]byte, error) {
	return p.readPart(name, s.snapshot)
}

// readPart returns a part of a summary file, or nil if it is empty or not intact.
func (p Files) readPart(name string, part filePart) ([]byte, error) {
	if part.size == 0 {
		return nil, nil
	}

	b, err := p.ReadCache(name, part.pos, part.size)
	if err != nil || int64(len(b)) != part.size || framing.Checksum(b) != part.sum && !p.Bugs.UncheckedPart {
		return nil, err
	}
	return b, nil
}

// ReadAborted returns the aborted transactions in a summary file, and false if they are not intact.
func (p Files) ReadAborted(name string, s *Head) ([]producer.Aborted, bool, error) {
	if s.AbortedCount == 0 {
		return nil, true, nil
	}

	b, err := p.readPart(name, s.aborted)
	r := framing.NewReader(b)
	list := producer.ReadAborted(r)
	return list, !r.Bad(), err
}

// PutPending writes the summary of a segment under its pending name. file is the name of the segment's file.
func (p Files) PutPending(file string, s Head, aborted []producer.Aborted, snapshot []byte) (err error) {
	if s.sample, err = p.sample(file, s.Size); err != nil {
		return err
	}

	name := p.Path(s.SummaryName() + layout.PendingExtension)
	if err := p.FS.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := p.FS.Create(name)
	if err != nil {
		return err
	}

	_, err = f.WriteAt(appendSummary(nil, s, aborted, snapshot), 0)
	_ = f.Close()
	if err != nil {
		_ = p.FS.Remove(name)
	}
	return err
}

// Publish gives the pending summary of a durable segment its name.
func (p Files) Publish(id layout.SegmentID) error {
	name := p.Path(id.SummaryName())
	return p.FS.Rename(name+layout.PendingExtension, name)
}
