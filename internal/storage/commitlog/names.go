package commitlog

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strconv"
	"strings"
)

// The names of the files in a partition's directory say which of them make up the log, so that a
// lost journal costs time but no records. docs/format/segments.md has the rules.

// segmentID names a segment's file, which replaces everything that older generations have from
// offset base on, up to until.
type segmentID struct {
	base  int64 // offset where the segment begins
	gen   uint32
	until int64 // 0 means everything; only a log cleaner leaves what follows
}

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
}

func (l *Log) contents() (c contents, err error) {
	list, err := l.d.fs.List(l.path(""))
	if err != nil {
		return c, err
	}
	var all, newer []segmentFile
	for _, e := range list {
		name := e.Name()
		if strings.HasSuffix(name, ".deleted") || strings.HasSuffix(name, ".tmp") {
			c.rubbish = append(c.rubbish, name)
		} else if id, ok := parseSegment(name); ok {
			info, err := e.Info()
			if err != nil {
				return c, err
			}
			f := segmentFile{id, info.Size()}
			if all = append(all, f); id.gen > 0 {
				newer = append(newer, f)
			}
		}
	}
	c.mark, c.marked = findMark(list)
	if l.d.hooks.noGenerations {
		newer, c.mark.since = nil, 0
	}
	for _, f := range all {
		if f.gen < c.mark.since || slices.ContainsFunc(newer, func(o segmentFile) bool { return o.replaces(f.segmentID) }) {
			c.replaced = append(c.replaced, f)
		} else {
			c.segments = append(c.segments, f)
		}
	}
	slices.SortFunc(c.segments, func(a, b segmentFile) int { return cmp.Compare(a.base, b.base) })
	return c, nil
}

func findMark(list []fs.DirEntry) (m startMark, ok bool) {
	for _, e := range list {
		if m, ok = parseStart(e.Name()); ok {
			return m, ok
		}
	}
	return startMark{}, false
}

// putMark marks start as the start of the log. This is durable after the next fsync of the
// directory. Segments of generations before since no longer count.
func (l *Log) putMark(start int64, since uint32) error {
	list, err := l.d.fs.List(l.path(""))
	if err != nil {
		return err
	}
	old, ok := findMark(list)
	m := startMark{start, max(old.since, since), l.id.TopicID}
	switch {
	case ok && old == m:
		return nil
	case ok:
		return l.d.fs.Rename(l.path(old.name()), l.path(m.name()))
	}
	f, err := l.d.fs.Create(l.path(m.name()))
	if err != nil {
		return err
	}
	return f.Close()
}
