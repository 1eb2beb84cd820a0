package layout

import (
	"encoding/base64"
	"fmt"
	"io/fs"
	"math"
	"strconv"
	"strings"
)

// The names of the files in a partition's directory say which of them make up the log, so that a
// lost journal costs time but no records. docs/reference/format/segments.md has the rules.

// MaxName is the length of the longest name that file systems take.
const MaxName = 255

const (
	// SummaryExtension ends the name of a segment's summary.
	SummaryExtension = ".summary"
	// PendingExtension is added to that until the segment is durable. Every release removes such files after a crash.
	PendingExtension = ".tmp"
	// KeysExtension ends the name of a segment's key index.
	KeysExtension = ".keys"
)

// SegmentID names a segment's file, which replaces everything that older generations have from offset Base up to Until.
type SegmentID struct {
	// Base is the offset where the segment begins. Its first batch may begin later.
	Base int64
	// Gen is greater than the generation of every segment that it replaces.
	Gen uint32
	// Until is 0 for no limit. Only a log cleaner leaves what follows, and nothing is appended to its segments.
	Until int64
}

func (id SegmentID) name(ext string) string {
	switch {
	case id.Until > 0:
		return fmt.Sprintf("%020d.%d.%020d%s", id.Base, id.Gen, id.Until, ext)
	case id.Gen > 0:
		return fmt.Sprintf("%020d.%d%s", id.Base, id.Gen, ext)
	}
	return fmt.Sprintf("%020d%s", id.Base, ext)
}

// LogName returns the name of the file with the batches.
func (id SegmentID) LogName() string { return id.name(".log") }

// IndexName returns the name of the index file.
func (id SegmentID) IndexName() string { return id.name(".index") }

// SummaryName returns the name of the published summary.
func (id SegmentID) SummaryName() string { return id.name(SummaryExtension) }

// KeysName returns the name of the key index.
func (id SegmentID) KeysName() string { return id.name(KeysExtension) }

// CacheNames returns the names of the files that go with the segment's.
func (id SegmentID) CacheNames() []string {
	return []string{id.IndexName(), id.SummaryName(), id.SummaryName() + PendingExtension, id.KeysName()}
}

// Replaces reports whether the file replaces an older one.
func (id SegmentID) Replaces(old SegmentID) bool {
	return id.Gen > old.Gen && id.Base <= old.Base && (id.Until == 0 || old.Base < id.Until)
}

// ParseSegment returns the id in the name of a file with batches.
func ParseSegment(name string) (id SegmentID, ok bool) {
	digits, ok := strings.CutSuffix(name, ".log")
	if !ok {
		return id, false
	}
	parts := strings.Split(digits, ".")
	n := [3]int64{}
	for i, p := range parts {
		if i == len(n) {
			return id, false
		}
		n[i], _ = strconv.ParseInt(p, 10, 64)
	}
	if n[1] < 0 || n[1] > math.MaxUint32 {
		return id, false
	}
	id = SegmentID{n[0], uint32(n[1]), n[2]}
	return id, id.Base >= 0 && id.LogName() == name
}

// StartMark names an empty file that says where the log begins and to which topic it belongs. The segments cannot tell either.
type StartMark struct {
	// Start is the first offset that can be read.
	Start int64
	// Since is the oldest generation that counts. Older ones are from before the log was emptied.
	Since uint32
	// Topic is the topic's id, or zero.
	Topic [16]byte
}

// Name returns the name of the file.
func (m StartMark) Name() string {
	return fmt.Sprintf("%020d.%d.%s.start", m.Start, m.Since, base64.RawURLEncoding.EncodeToString(m.Topic[:]))
}

func parseStart(name string) (m StartMark, ok bool) {
	parts := strings.Split(name, ".")
	if len(parts) != 4 || parts[3] != "start" {
		return m, false
	}
	start, _ := strconv.ParseInt(parts[0], 10, 64)
	since, _ := strconv.ParseUint(parts[1], 10, 32)
	topic, _ := base64.RawURLEncoding.DecodeString(parts[2])
	m = StartMark{Start: start, Since: uint32(since)}
	copy(m.Topic[:], topic)
	return m, m.Start >= 0 && m.Name() == name
}

// FindStartMark returns the mark among the files of a partition's directory.
func FindStartMark(list []fs.DirEntry) (m StartMark, ok bool) {
	for _, e := range list {
		if m, ok = parseStart(e.Name()); ok {
			return m, ok
		}
	}
	return StartMark{}, false
}
