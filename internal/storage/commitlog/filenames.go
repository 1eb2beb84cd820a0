package commitlog

import (
	"encoding/base64"
	"fmt"
	"io/fs"
	"math"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/storage/commitlog/layout"
)

// The names of the files in a partition's directory say which of them make up the log, so that a
// lost journal costs time but no records. docs/reference/format/segments.md has the rules.

// segmentID names a segment's file, which replaces everything that older generations have from
// offset base on, up to until.
type segmentID struct {
	base  int64 // offset where the segment begins
	gen   uint32
	until int64 // 0 means everything; only a log cleaner leaves what follows
}

// idOf returns the id of a segment that the journal or a summary describes.
func idOf(s layout.Segment) segmentID { return segmentID{base: s.Base, gen: s.Gen, until: s.Until} }

func (id segmentID) name(ext string) string {
	switch {
	case id.until > 0:
		return fmt.Sprintf("%020d.%d.%020d%s", id.base, id.gen, id.until, ext)
	case id.gen > 0:
		return fmt.Sprintf("%020d.%d%s", id.base, id.gen, ext)
	}
	return fmt.Sprintf("%020d%s", id.base, ext)
}

func (id segmentID) logName() string { return id.name(".log") }

func (id segmentID) indexName() string { return id.name(".index") }

func (id segmentID) summaryName() string { return id.name(summaryExtension) }

// cacheNames returns the names of the files that go with the segment's.
func (id segmentID) cacheNames() []string {
	return []string{id.indexName(), id.summaryName(), id.summaryName() + pendingExtension}
}

// replaces reports whether the file replaces an older one.
func (id segmentID) replaces(old segmentID) bool {
	return id.gen > old.gen && id.base <= old.base && (id.until == 0 || old.base < id.until)
}

func parseSegment(name string) (id segmentID, ok bool) {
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
	id = segmentID{n[0], uint32(n[1]), n[2]}
	return id, id.base >= 0 && id.logName() == name
}

// startMark names an empty file that says where the log begins and to which topic it belongs. The
// segments cannot tell either.
type startMark struct {
	start int64
	since uint32 // older generations do not count, because the log was emptied
	topic [16]byte
}

func (m startMark) name() string {
	return fmt.Sprintf("%020d.%d.%s.start", m.start, m.since, base64.RawURLEncoding.EncodeToString(m.topic[:]))
}

func parseStart(name string) (m startMark, ok bool) {
	parts := strings.Split(name, ".")
	if len(parts) != 4 || parts[3] != "start" {
		return m, false
	}
	start, _ := strconv.ParseInt(parts[0], 10, 64)
	since, _ := strconv.ParseUint(parts[1], 10, 32)
	topic, _ := base64.RawURLEncoding.DecodeString(parts[2])
	m = startMark{start: start, since: uint32(since)}
	copy(m.topic[:], topic)
	return m, m.start >= 0 && m.name() == name
}

// segmentFile is a segment's file on disk.
type segmentFile struct {
	segmentID
	size int64
}

// contents is the content of a partition's directory.
type contents struct {
	segments []segmentFile // that make up the log, by offset
	replaced []segmentFile // by newer generations
	rubbish  []string      // files that were being written or removed
	mark     startMark
	marked   bool // mark exists
	seeded   bool // there is a Seed
}

func findMark(list []fs.DirEntry) (m startMark, ok bool) {
	for _, e := range list {
		if m, ok = parseStart(e.Name()); ok {
			return m, ok
		}
	}
	return startMark{}, false
}
