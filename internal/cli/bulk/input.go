package bulk

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
)

// input reads an export in either format.
type input struct {
	// summary describes the records that next has returned.
	summary
	topic string // of the first one that names it

	notes  noteFilter
	lines  *records.Source
	blocks *binaryReader
	block  []records.JSONRecord // the records of the last one
	taken  int                  // of them
}

// newInput detects the format of an export. note receives warnings, and may be nil.
func newInput(r io.Reader, note func(format string, args ...any)) (*input, error) {
	b := bufio.NewReaderSize(r, 1<<20)
	if isBinary(b) {
		blocks, err := newBinaryReader(b)
		if err != nil {
			return nil, err
		}
		return &input{blocks: blocks}, nil
	}

	in := &input{notes: noteFilter{in: b}}
	lines, err := records.NewSource(&in.notes, records.SourceOptions{Layout: "json", Note: note})
	in.lines = lines
	return in, err
}

// next returns the next record, or io.EOF. It is valid until the next call. The end of an incomplete binary export is an
// error.
func (i *input) next() (*records.JSONRecord, error) {
	r, err := i.read()
	if err == nil {
		i.add(r)
		i.topic = cmp.Or(i.topic, r.Topic)
	}
	return r, err
}

// describe returns what is known about the exported topic, once the records are read. file is "" for standard input.
func (i *input) describe(file string) (d description, err error) {
	if i.blocks != nil {
		return i.blocks.description, nil
	}

	if file != "" {
		_, err = readNote(file+descriptionSuffix, &d)
	}
	if i.topic != "" && i.topic != d.Topic {
		d = description{Topic: i.topic}
	}
	return d, err
}

func (i *input) read() (*records.JSONRecord, error) {
	if i.lines != nil {
		return i.lines.Next()
	}
	for i.taken == len(i.block) {
		i.block, i.taken = i.block[:0], 0
		err := i.blocks.records(func(r *kgo.Record) error {
			i.block = append(i.block, records.JSONRecord{Record: *r, HasTopic: true, HasPartition: true, HasOffset: true, HasTime: true})
			return nil
		})
		switch {
		case errors.Is(err, io.EOF) && !i.blocks.ended:
			return nil, errors.New("the export is incomplete; klamm topic export --resume continues it")
		case err != nil:
			return nil, err
		}
	}

	i.taken++
	return &i.block[i.taken-1], nil
}

// canSeek reports whether r can be read twice.
func canSeek(r io.Reader) bool {
	s, ok := r.(io.ReadSeeker)
	if ok {
		_, err := s.Seek(0, io.SeekCurrent)
		ok = err == nil
	}
	return ok
}

// seekable returns r if it can be read twice, and otherwise a temporary copy, which remove deletes.
func seekable(r io.Reader) (s io.ReadSeeker, remove func(), err error) {
	if canSeek(r) {
		return r.(io.ReadSeeker), func() {}, nil
	}
	f, err := os.CreateTemp("", "klamm-import-*")
	if err != nil {
		return nil, nil, err
	}
	remove = func() {
		_ = f.Close()
		_ = os.Remove(f.Name())
	}
	if _, err = io.Copy(f, r); err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		remove()
		return nil, nil, err
	}
	return f, remove, nil
}
