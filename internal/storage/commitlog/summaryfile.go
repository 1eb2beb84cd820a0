package commitlog

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"math"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/leaderepoch"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/disk"
)

// A summary is what recovery would learn by reading a sealed segment. It is a cache and is never synced: without it, the
// segment is read. docs/reference/format/segments.md has the format.
const (
	summaryExtension = ".summary"
	// pendingExtension is added until the segment is durable. Every release removes such files after a crash.
	pendingExtension = ".tmp"
	summaryVersion   = 1 // the kind of the first frame

	// sampleBytes is how much of each end of a segment its summary has a checksum of.
	sampleBytes = 4 << 10
	// usualSummaryHead is how much is read at first. Only hundreds of leader epochs make a head longer.
	usualSummaryHead = 512
)

// summary is the head of a summary file. Two parts follow it, which are read when they are needed.
type summary struct {
	layout.Segment
	end    int64               // the offset where the next segment begins
	sample uint32              // see partitionDir.sample
	purged int64               // see purges.end
	eps    leaderepoch.History // that have records in the segment

	abortedCount int64 // of transactions whose markers are in the segment
	longest      int64 // the greatest distance between the first offset and the marker of these

	aborted  summaryPart
	snapshot summaryPart // empty if the producers' state at end was not known, or would be large beside the segment
}

// summaryPart is the place and the checksum of a part of a summary file.
type summaryPart struct {
	pos, size int64
	sum       uint32
}

// snapshot is the state of producers and transactions at an offset.
type snapshot struct {
	prod []producer.Producer
	idle []producer.IdleRef

	hw    int64            // the high watermark at that time
	ended []producer.Ended // at or above it
}

// sample returns a checksum of the first and the last bytes of a segment's file, up to that size.
//
// Together with the name, the size and the next segment's base, it ties a summary to its segment. No release changes a durable
// byte of a segment and keeps all three: a truncation begins a new generation at an earlier offset, and a cleaner writes under a
// new name. The sample notices a file that somebody has replaced with another log's.
func (p partitionDir) sample(name string, size int64) (uint32, error) {
	f, err := p.d.fs.Open(p.path(name))
	if err != nil {
		return 0, err
	}
	defer f.Close()

	n := min(size, p.d.opt.sample)
	b := make([]byte, 2*n)
	if _, err := pread(f, 0, b[:n]); err != nil {
		return 0, err
	}
	if _, err := pread(f, size-n, b[n:]); err != nil {
		return 0, err
	}
	return crc32.Checksum(b, castagnoli), nil
}

// appendSummary appends a summary file to b. snapshot is the result of appendSnapshot, or empty.
func appendSummary(b []byte, s summary, aborted []producer.Aborted, snapshot []byte) []byte {
	list := producer.AppendAborted(nil, aborted)

	b = framing.Append(b, summaryVersion, func(b []byte) []byte {
		for _, v := range [...]int64{
			s.Base, int64(s.Gen), s.Until, s.Size, s.end, int64(s.sample),
			s.MaxTime, s.MaxTimeOffset, s.FirstTime, s.Appended, s.purged,
			int64(len(aborted)), producer.LongestOf(aborted),
			int64(len(list)), int64(crc32.Checksum(list, castagnoli)),
			int64(len(snapshot)), int64(crc32.Checksum(snapshot, castagnoli)),
		} {
			b = binary.AppendVarint(b, v)
		}
		return leaderepoch.Append(b, s.eps)
	})
	return append(append(b, list...), snapshot...)
}

// parseSummary returns the head at the beginning of b, or nil if it is not intact or has another version.
func parseSummary(b []byte) *summary {
	p, size := framing.Next(b)
	if size == 0 || p[0] != summaryVersion {
		return nil
	}

	r := framing.NewReader(p[1:])
	number := func() int64 { return r.Within(0, math.MaxInt64) }
	sum := func() uint32 { return uint32(r.Within(0, math.MaxUint32)) }

	s := new(summary)
	s.Base, s.Gen, s.Until = number(), sum(), number()
	s.Size, s.end = r.Within(0, maxSegmentBytes), number()
	s.sample = sum()
	s.MaxTime, s.MaxTimeOffset = r.Int(), r.Int()
	s.FirstTime, s.Appended = r.Int(), r.Int()
	s.purged = number()
	s.abortedCount, s.longest = number(), number()
	s.aborted = summaryPart{pos: int64(size), size: r.Within(0, math.MaxUint32), sum: sum()}
	s.snapshot = summaryPart{pos: s.aborted.pos + s.aborted.size, size: r.Within(0, math.MaxUint32), sum: sum()}
	s.eps = leaderepoch.Read(r)

	if r.Bad() || !s.eps.Sorted() {
		return nil
	}
	return s
}

func appendSnapshot(b []byte, s snapshot) []byte {
	b = producer.AppendList(b, s.prod)
	b = producer.AppendIdleRefs(b, s.idle)
	b = binary.AppendUvarint(b, uint64(s.hw))
	return producer.AppendEnded(b, s.ended)
}

// parseSnapshot returns nil if b is not what appendSnapshot writes.
func parseSnapshot(b []byte) *snapshot {
	r := framing.NewReader(b)
	s := &snapshot{prod: producer.ReadList(r), idle: producer.ReadIdleRefs(r), hw: r.Uint(), ended: producer.ReadEnded(r)}
	if r.Bad() {
		return nil
	}
	return s
}

// readSummary returns the summary in a file, or nil unless it describes the segment with that id, which ends at offset end.
func (p partitionDir) readSummary(name string, id segmentID, end int64) (*summary, error) {
	b, err := p.layout().ReadCache(name, 0, usualSummaryHead)
	if len(b) == usualSummaryHead {
		if size := framing.HeadSize + int64(binary.BigEndian.Uint32(b)); size > usualSummaryHead {
			b, err = p.layout().ReadCache(name, 0, size)
		}
	}
	if err != nil {
		return nil, err
	}

	s := parseSummary(b)
	if s != nil && p.d.hooks.staleSummary {
		return s, nil
	}
	if s == nil || idOf(s.Segment) != id || s.end != end {
		return nil, nil
	}

	sample, err := p.sample(id.logName(), s.Size)
	if errors.Is(err, disk.ErrNoDescriptor) {
		return nil, storageError(err)
	}
	if err != nil || sample != s.sample {
		return nil, nil
	}
	return s, nil
}

// readPart returns a part of a summary file, or nil if it is empty or not intact.
func (p partitionDir) readPart(name string, part summaryPart) ([]byte, error) {
	if part.size == 0 {
		return nil, nil
	}

	b, err := p.layout().ReadCache(name, part.pos, part.size)
	if err != nil || int64(len(b)) != part.size || crc32.Checksum(b, castagnoli) != part.sum && !p.d.hooks.uncheckedPart {
		return nil, err
	}
	return b, nil
}

// readAborted returns the aborted transactions in a summary file, and false if they are not intact.
func (p partitionDir) readAborted(name string, s *summary) ([]producer.Aborted, bool, error) {
	if s.abortedCount == 0 {
		return nil, true, nil
	}

	b, err := p.readPart(name, s.aborted)
	r := framing.NewReader(b)
	list := producer.ReadAborted(r)
	return list, !r.Bad(), err
}

// putPendingSummary writes the summary of a segment under its pending name. file is the name of the segment's file.
func (p partitionDir) putPendingSummary(file string, s summary, aborted []producer.Aborted, snapshot []byte) (err error) {
	if s.sample, err = p.sample(file, s.Size); err != nil {
		return err
	}

	name := p.path(idOf(s.Segment).summaryName() + pendingExtension)
	if err := p.d.fs.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := p.d.fs.Create(name)
	if err != nil {
		return err
	}

	_, err = f.WriteAt(appendSummary(nil, s, aborted, snapshot), 0)
	_ = f.Close()
	if err != nil {
		_ = p.d.fs.Remove(name)
	}
	return err
}

// publishSummary gives the pending summary of a durable segment its name.
func (p partitionDir) publishSummary(id segmentID) error {
	name := p.path(id.summaryName())
	return p.d.fs.Rename(name+pendingExtension, name)
}
