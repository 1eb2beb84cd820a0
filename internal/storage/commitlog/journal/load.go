package journal

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
)

// loaded is the content of a journal.
type loaded struct {
	end   int64 // position after the last complete frame
	units map[string]unitRef
	live  int64
	boot  string // from the last frameOpen
	clean bool   // the last frame is frameClean
	whole bool   // nothing is missing or damaged, except for what a crash may tear off
}

// load is read for a file.
func load(f disk.FS, name string) (loaded, error) {
	from, err := f.Open(name)
	if err != nil {
		return loaded{}, err
	}
	defer from.Close()

	size, err := from.Size()
	if err != nil {
		return loaded{}, err
	}
	return read(from, size)
}

// read reads the content of a journal. A crash can tear off its end, which was not durable. If
// a complete frame follows a damaged one, something else damaged the file, and nothing in it counts.
func read(from io.ReaderAt, size int64) (loaded, error) {
	damaged := loaded{units: map[string]unitRef{}}
	frames := frameReader{r: bufio.NewReaderSize(io.NewSectionReader(from, 0, size), int(min(size, 1<<20))), left: size}

	p, n := frames.next()
	if n == 0 || p[0] != frameBegin || len(p) < 2 {
		return damaged, frames.err
	}
	if p[1] > journalLevel {
		return damaged, fmt.Errorf("%w: the journal has format %d and this version reads up to %d; "+
			"start the newer version of klamm", layout.ErrForeign, p[1], journalLevel)
	}

	l := loaded{units: map[string]unitRef{}, end: int64(n), whole: true}
	for p, n = frames.next(); n > 0 && p[0] < frameUnit; p, n = frames.next() {
		if p[0] == frameOpen {
			l.boot = string(p[1:])
		}
		l.clean = p[0] == frameClean
		if p[0] == frameGroup && !l.group(p[1:], l.end+framing.HeadSize+1) {
			return damaged, nil
		}

		l.end += int64(n)
	}
	if frames.err != nil {
		return damaged, frames.err
	}
	if l.end == size {
		return l, nil
	}

	start := l.end - l.end%disk.MinSectorSize
	rest := make([]byte, size-start)
	if n, err := from.ReadAt(rest, start); n < len(rest) {
		return damaged, err
	}
	if hasFrameAfter(rest, int(l.end-start)) {
		return damaged, nil
	}

	l.clean = false
	return l, nil
}

// hasFrameAfter reports whether a complete frame begins after pos. b begins with a sector.
func hasFrameAfter(b []byte, pos int) bool {
	// The search gives up after so many bytes.
	budget := int64(64 << 20)
	for at := pos + 1; at+framing.HeadSize < len(b) && budget > 0; at++ {
		if k := b[at+framing.HeadSize]; k < frameBegin || k > frameGroup {
			continue
		}
		if _, n := framing.Next(b[at:]); n > 0 && !inZeroedSector(b, at) {
			return true
		}
		if n := int64(binary.BigEndian.Uint32(b[at:])); n <= int64(len(b)-at-framing.HeadSize) {
			budget -= n
		}
	}
	return false
}

// inZeroedSector reports whether the sector with a position has only zeros, as a torn write can leave it. A frame that
// begins in its last bytes still looks complete, because its length begins with zeros.
func inZeroedSector(b []byte, pos int) bool {
	start := pos - pos%disk.MinSectorSize
	sector := b[start:min(start+disk.MinSectorSize, len(b))]
	return !slices.ContainsFunc(sector, func(c byte) bool { return c != 0 })
}

// group reads the frames of a group, which begins at pos in the file. It returns false if one of them
// is malformed.
func (l *loaded) group(b []byte, pos int64) bool {
	for len(b) > 0 {
		p, n := framing.Next(b)
		if n == 0 {
			return false
		}

		amended, _, isAmendment := amendedName(p)
		switch {
		case p[0] == frameUnit:
			id, _, ok := layout.ParseID(p[1:])
			if !ok {
				return false
			}
			l.place(id.Dir(), unitRef{pos, int64(n)})
			l.place(amendmentKey(id.Dir()), unitRef{})
		case isAmendment:
			if _, ok := l.units[amended]; ok {
				l.place(amendmentKey(amended), unitRef{pos, int64(n)})
			}
		case string(p) == cleanPrefix:
			l.clean = true
		case p[0] == frameGone:
			l.place(string(p[1:]), unitRef{})
			l.place(amendmentKey(string(p[1:])), unitRef{})
		default:
			return false
		}
		b, pos = b[n:], pos+int64(n)
	}
	return true
}

// place notes the newest frame with a key. A zero unitRef means that there is none.
func (l *loaded) place(key string, r unitRef) {
	l.live += r.n - l.units[key].n
	if r.n == 0 {
		delete(l.units, key)
		return
	}
	l.units[key] = r
}

// frameReader reads a file with only one frame in memory at a time.
type frameReader struct {
	r    *bufio.Reader
	left int64 // bytes of the file
	buf  []byte
	err  error
}

// next is framing.Next for the file. The payload is valid until the next call. If the size is 0, err may say why.
func (r *frameReader) next() (payload []byte, size int) {
	if r.left <= framing.HeadSize {
		return nil, 0
	}

	var head []byte
	if head, r.err = r.r.Peek(framing.HeadSize); r.err != nil {
		return nil, 0
	}
	n := framing.HeadSize + int64(binary.BigEndian.Uint32(head))
	if n > r.left {
		return nil, 0
	}

	if int64(cap(r.buf)) < n {
		r.buf = make([]byte, n)
	}
	if _, r.err = io.ReadFull(r.r, r.buf[:n]); r.err != nil {
		return nil, 0
	}
	r.left -= n
	return framing.Next(r.buf[:n])
}

// ReadUnits returns the newest units in a file by the name of the partition's directory, as far as they can be read. It changes
// nothing, and needs the whole file in memory.
func ReadUnits(f disk.FS, name string) map[string]*Unit {
	b, err := disk.ReadFile(f, name, disk.AnySize)
	if err != nil {
		return nil
	}
	content, err := read(bytes.NewReader(b), int64(len(b)))
	if err != nil {
		return nil
	}

	units := map[string]*Unit{}
	for key, base := range content.units {
		amendment := content.units[amendmentKey(key)]
		entry := slices.Concat(b[base.pos:][:base.n], b[amendment.pos:][:amendment.n])
		if u, err := ParseEntry(entry); err == nil { // the key of an amendment gives an error
			units[key] = u
		}
	}
	return units
}
