package bulk

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"runtime"
	"sync"
)

const (
	// minSectionBytes is how much of a file is worth another goroutine.
	minSectionBytes = 1 << 20
	maxSections     = 4
)

// readSections summarizes a large file of JSON lines with several goroutines, from its position on. It returns nil if that is not
// worthwhile, or unless all lines are records: only a read from the top can name what is wrong.
func (i *importing) readSections(ctx context.Context, r io.ReadSeeker, from int64, progress func(records, bytes int64)) *input {
	file, ok := r.(io.ReaderAt)
	size, err := r.Seek(0, io.SeekEnd)
	if !ok || err != nil {
		return nil
	}

	sections := splitAtLines(file, from, size, min(runtime.GOMAXPROCS(0), maxSections, int((size-from)/minSectionBytes)))
	if len(sections) < 2 {
		return nil
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	inputs := make([]*input, len(sections))
	var running sync.WaitGroup
	for n, section := range sections {
		running.Go(func() {
			if inputs[n] = i.readSection(ctx, section, progress); inputs[n] == nil {
				cancel()
			}
		})
	}
	running.Wait()
	if ctx.Err() != nil {
		return nil
	}

	whole := inputs[0]
	for _, in := range inputs[1:] {
		whole.merge(&in.summary)
		whole.topic = cmp.Or(whole.topic, in.topic)
	}
	return whole
}

// readSection returns nil unless all lines of a section are records.
func (i *importing) readSection(ctx context.Context, section *io.SectionReader, progress func(records, bytes int64)) *input {
	// A section of a binary export, of UTF-16 or of a note begins in another way.
	var start [2]byte
	if _, err := section.ReadAt(start[:], 0); err != nil || string(start[:]) != `{"` {
		return nil
	}

	in, err := i.newInput(section, nil)
	for err == nil {
		_, err = in.next()
		if in.records%progressStep == 0 {
			progress(progressStep, 0)
			err = cmp.Or(err, ctx.Err())
		}
	}

	if !errors.Is(err, io.EOF) || in.notes.skipped > 0 {
		return nil
	}
	return in
}

// splitAtLines divides a range of a file into at most n sections of whole lines.
func splitAtLines(file io.ReaderAt, from, to int64, n int) (sections []*io.SectionReader) {
	for ; n > 0 && from < to; n-- {
		end := from + (to-from)/int64(n)

		rest := bufio.NewReader(io.NewSectionReader(file, end, to-end))
		for {
			part, err := rest.ReadSlice('\n')
			end += int64(len(part))
			if !errors.Is(err, bufio.ErrBufferFull) {
				break
			}
		}

		sections = append(sections, io.NewSectionReader(file, from, end-from))
		from = end
	}
	return sections
}
