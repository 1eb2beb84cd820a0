package logfile

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/klamm/klamm/internal/connector/tail"
)

// headBytes is how much of a file's beginning identifies it.
const headBytes = 1 << 10

// readState is what follows a cursor's position.
type readState int

const (
	behind       readState = iota // what has not been read yet
	holding                       // an event that may get more lines
	unterminated                  // a part of a line
	atEnd                         // nothing
)

// cursor is how far one generation of a log has been read, whichever file holds it.
type cursor struct {
	offset
	slot      int
	state     readState
	file      *file        // nil while no file is known to have the content
	reader    *tail.Reader // nil without a file, and for an archive that an earlier task has finished
	beginning []byte       // the bytes of the checksum head
	readings  []name       // of log, once they were needed
	lostAt    time.Time    // since when file is nil
	warned    bool         // about that
}

// attach continues in a file, at the position of reader.
func (c *cursor) attach(f *file, reader *tail.Reader, head []byte) {
	c.detach()
	c.file = f
	c.reader = reader
	c.beginning = head
	c.warned = false
	f.cursor = c
}

func (c *cursor) detach() {
	if c.file != nil {
		c.file.cursor = nil
	}

	c.file = nil
	c.reader = nil
	c.state = behind
	c.lostAt = time.Now()
}

// seeking reports whether the cursor would move to another file with its content.
func (c *cursor) seeking() bool {
	return c.position > 0 && (c.file == nil || !c.file.listed && c.state != behind)
}

// mayHaveMovedTo reports whether a rotated file may be of the cursor's log, although their names were read differently.
func (c *cursor) mayHaveMovedTo(f *file) bool {
	switch {
	case !f.rotated():
		return false
	case c.file != nil:
		return f.related(c.file.log)
	case c.legacy && c.path != c.log:
		return filepath.Dir(c.path) == filepath.Dir(f.path)
	}

	if c.readings == nil {
		c.readings = parseName(c.log, "*")
	}
	return slices.ContainsFunc(c.readings, func(n name) bool { return n.log == f.log })
}

// resumeIn attaches the cursor to a file if that has all the content which the cursor has passed.
func (c *cursor) resumeIn(f *file) (bool, error) {
	head, err := f.readHead(min(c.position, headBytes))
	if err != nil || xxhash.Sum64(head) != c.head {
		return false, err
	}

	if f.archive != nil && f.info.Size() == c.compressedSize {
		c.attach(f, nil, head)
		c.state = atEnd
		return true, nil
	}

	reader, err := tail.Open(f.content(), c.position)
	if errors.Is(err, tail.ErrChanged) {
		return false, nil
	}
	if err != nil || reader.Checksum() != c.window {
		return false, err
	}

	c.attach(f, reader, head)
	return true, nil
}

// resumeAfter attaches the cursor to the end of a copy that was made before the last lines that the cursor has passed.
func (c *cursor) resumeAfter(f *file) (bool, error) {
	headSize := int(min(c.position, headBytes))
	head, err := f.readHead(int64(headSize))
	if err != nil || checksumFirstLine(head) != c.firstLine || len(head) == headSize && xxhash.Sum64(head) != c.head {
		return false, err
	}

	s, err := f.takeSample()
	if err != nil || s.size >= c.position {
		return false, err
	}

	err = c.attachAtEnd(f)
	return err == nil, err
}

// attachAtEnd continues after all that a file has.
func (c *cursor) attachAtEnd(f *file) error {
	s, err := f.takeSample()
	if err != nil {
		return err
	}
	head, err := f.readHead(min(s.size, headBytes))
	if err != nil {
		return err
	}
	reader, err := tail.Open(f.content(), s.size)
	if err != nil {
		return err
	}

	c.attach(f, reader, head)
	c.advance("")
	return nil
}

// advance moves the position past the first bytes of the chunk that was read last.
func (c *cursor) advance(data string) {
	c.reader.Advance(data)
	c.beginning = append(c.beginning, data[:min(len(data), headBytes-len(c.beginning))]...)

	c.position = c.reader.Position()
	c.firstLine = checksumFirstLine(c.beginning)
	c.head = xxhash.Sum64(c.beginning)
	c.window = c.reader.Checksum()
}

// current returns the offset to store. A cursor that has passed nothing needs none.
func (c *cursor) current() offset {
	if c == nil || c.position == 0 {
		return offset{}
	}

	if f := c.file; f != nil {
		c.path = f.path
		c.inode = f.id.inode
		c.finished = c.state == atEnd && (f.rotated() || !f.listed)
		c.compressedSize = 0
		if c.finished && f.archive != nil {
			c.compressedSize = f.info.Size()
		}
	}
	return c.offset
}

func checksumFirstLine(head []byte) uint64 {
	line, _, _ := bytes.Cut(head, []byte("\n"))
	return xxhash.Sum64(line)
}
