package commitlog

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"math"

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
	unitSegment
	end    int64  // the offset where the next segment begins
	sample uint32 // see partitionDir.sample
	purged int64  // see purges.end
	eps    epochs // that have records in the segment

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
	prod []producer
	idle []idleRef

	hw    int64      // the high watermark at that time
	ended []endedTxn // at or above it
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
func appendSummary(b []byte, s summary, aborted []abortedTxn, snapshot []byte) []byte {
	list := appendAborted(nil, aborted)

	b = appendFrame(b, summaryVersion, func(b []byte) []byte {
		for _, v := range [...]int64{
			s.base, int64(s.gen), s.until, s.size, s.end, int64(s.sample),
			s.greatest.time, s.greatest.offset, s.firstTime, s.appended, s.purged,
			int64(len(aborted)), longestOf(aborted),
			int64(len(list)), int64(crc32.Checksum(list, castagnoli)),
			int64(len(snapshot)), int64(crc32.Checksum(snapshot, castagnoli)),
		} {
			b = binary.AppendVarint(b, v)
		}
		return appendEpochs(b, s.eps)
	})
	return append(append(b, list...), snapshot...)
}

// parseSummary returns the head at the beginning of b, or nil if it is not intact or has another version.
func parseSummary(b []byte) *summary {
	p, size := nextFrame(b)
	if size == 0 || p[0] != summaryVersion {
		return nil
	}

	r := unitReader{b: p[1:]}
	number := func() int64 { return r.within(0, math.MaxInt64) }
	sum := func() uint32 { return uint32(r.within(0, math.MaxUint32)) }

	s := new(summary)
	s.segmentID = segmentID{base: number(), gen: sum(), until: number()}
	s.size, s.end = r.within(0, maxSegmentBytes), number()
	s.sample = sum()
	s.greatest = stamp{r.int(), r.int()}
	s.firstTime, s.appended = r.int(), r.int()
	s.purged = number()
	s.abortedCount, s.longest = number(), number()
	s.aborted = summaryPart{pos: int64(size), size: r.within(0, math.MaxUint32), sum: sum()}
	s.snapshot = summaryPart{pos: s.aborted.pos + s.aborted.size, size: r.within(0, math.MaxUint32), sum: sum()}
	s.eps = r.epochs()

	if r.bad || !s.eps.sorted() {
		return nil
	}
	return s
}

func appendSnapshot(b []byte, s snapshot) []byte {
	b = appendProducers(b, s.prod)
	b = appendIdleRefs(b, s.idle)
	b = binary.AppendUvarint(b, uint64(s.hw))
	return appendEnded(b, s.ended)
}

// parseSnapshot returns nil if b is not what appendSnapshot writes.
func parseSnapshot(b []byte) *snapshot {
	r := unitReader{b: b}
	s := &snapshot{prod: r.producers(), idle: r.idleRefs(), hw: r.uint(), ended: r.ended()}
	if r.bad {
		return nil
	}
	return s
}

// readSummary returns the summary in a file, or nil unless it describes the segment with that id, which ends at offset end.
func (p partitionDir) readSummary(name string, id segmentID, end int64) (*summary, error) {
	b, err := p.readCache(name, 0, usualSummaryHead)
	if len(b) == usualSummaryHead {
		if size := frameHead + int64(binary.BigEndian.Uint32(b)); size > usualSummaryHead {
			b, err = p.readCache(name, 0, size)
		}
	}
	if err != nil {
		return nil, err
	}

	s := parseSummary(b)
	if s != nil && p.d.hooks.staleSummary {
		return s, nil
	}
	if s == nil || s.segmentID != id || s.end != end {
		return nil, nil
	}

	sample, err := p.sample(id.logName(), s.size)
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

	b, err := p.readCache(name, part.pos, part.size)
	if err != nil || int64(len(b)) != part.size || crc32.Checksum(b, castagnoli) != part.sum && !p.d.hooks.uncheckedPart {
		return nil, err
	}
	return b, nil
}

// readAborted returns the aborted transactions in a summary file, and false if they are not intact.
func (p partitionDir) readAborted(name string, s *summary) ([]abortedTxn, bool, error) {
	if s.abortedCount == 0 {
		return nil, true, nil
	}

	b, err := p.readPart(name, s.aborted)
	r := unitReader{b: b}
	list := r.aborted()
	return list, !r.bad, err
}

// putPendingSummary writes the summary of a segment under its pending name. file is the name of the segment's file.
func (p partitionDir) putPendingSummary(file string, s summary, aborted []abortedTxn, snapshot []byte) (err error) {
	if s.sample, err = p.sample(file, s.size); err != nil {
		return err
	}

	name := p.path(s.summaryName() + pendingExtension)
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
