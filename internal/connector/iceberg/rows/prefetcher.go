package rows

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
)

// maxGapBytes is how many unwanted bytes cost less than another request to an object store.
const maxGapBytes = 512 << 10

// span is a part of a file.
type span struct {
	start, end int64
	data       []byte // once it is fetched
}

// prefetcher reads a file in few requests, and answers the many small reads of the Parquet library from memory.
type prefetcher struct {
	file  io.ReaderAt
	tail  span
	spans []span
}

func newPrefetcher(file io.ReaderAt, size int64) (*prefetcher, error) {
	if size < int64(2*len(magic)) {
		return nil, fmt.Errorf("a Parquet file cannot have only %d bytes", size)
	}

	p := &prefetcher{file: file, tail: span{start: max(size-tailBytes, 0), end: size}}
	return p, p.fetch(&p.tail)
}

// ReadAt implements io.ReaderAt.
func (p *prefetcher) ReadAt(buffer []byte, offset int64) (int, error) {
	end := offset + int64(len(buffer))
	if p.tail.contains(offset, end) {
		return copy(buffer, p.tail.data[offset-p.tail.start:]), nil
	}

	for _, s := range p.spans {
		if s.contains(offset, end) {
			return copy(buffer, s.data[offset-s.start:]), nil
		}
	}
	return p.file.ReadAt(buffer, offset)
}

// prefetch replaces what it holds, except for the tail, with as many of the wanted spans as the limit allows.
func (p *prefetcher) prefetch(wanted []span, limit int64) error {
	slices.SortFunc(wanted, func(a, b span) int { return cmp.Compare(a.start, b.start) })

	p.spans = nil
	for _, s := range wanted {
		if s.start < 0 || s.end < s.start || s.end > p.tail.end {
			return errors.New("the Parquet file's footer places a column outside the file")
		}
		if p.tail.contains(s.start, s.end) {
			continue
		}

		if n := len(p.spans); n > 0 && s.start <= p.spans[n-1].end+maxGapBytes {
			last := &p.spans[n-1]
			if more := max(s.end-last.end, 0); more <= limit {
				last.end += more
				limit -= more
			}
		} else if s.end-s.start <= limit {
			p.spans = append(p.spans, s)
			limit -= s.end - s.start
		}
	}

	for i := range p.spans {
		if err := p.fetch(&p.spans[i]); err != nil {
			return err
		}
	}
	return nil
}

func (p *prefetcher) fetch(s *span) error {
	s.data = make([]byte, s.end-s.start)
	if n, err := p.file.ReadAt(s.data, s.start); n < len(s.data) {
		return fmt.Errorf("read a Parquet file at byte %d: %w", s.start, cmp.Or(err, io.ErrUnexpectedEOF))
	}
	return nil
}

func (s span) contains(start, end int64) bool {
	return s.start <= start && start <= end && end <= s.end
}
