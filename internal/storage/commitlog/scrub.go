package commitlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"syscall"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
	"github.com/klamm/klamm/internal/storage/offheap"
)

// This file reads segments to find their damage. The Scrubber decides when.

// scrubStep is how much a scrub reads at a time, and between two reports of its progress.
const scrubStep = 512 << 10

// errUnreadable is wrapped by the error of bytes that the device has failed to read twice.
var errUnreadable = errors.New("the disk cannot read it")

// scrubbed is told that some more bytes were read, and at which offset the scrub continues. An error ends the scrub.
type scrubbed func(next, bytes int64) error

// scrub checks the segments from an offset on, up to the log's present end. It notes the damage that it finds, and goes on.
func (ss *segmentStore) scrub(ctx context.Context, from int64, progress scrubbed) error {
	ss.st.Lock()
	end := ss.end
	ss.st.Unlock()

	for from < end {
		if err := ss.Failed(); err != nil {
			return err
		}

		ss.st.Lock()
		segs, logEnd := ss.segs, ss.end
		ss.st.Unlock()
		if len(segs) == 0 || from >= logEnd {
			return nil
		}

		i := max(0, segs.search(from))
		switch err := ss.scrubSegment(ctx, segs[i], from, progress); err {
		case nil:
			from = segs.endOf(i, end)
		case errDropped: // its successor is read instead
		default:
			return err
		}
	}
	return nil
}

// scrubSegment is scrub for one segment. It reads from the device, because the page cache may have a better copy.
func (ss *segmentStore) scrubSegment(ctx context.Context, s *segment, from int64, progress scrubbed) error {
	ss.st.Lock()
	pos, off := s.locate(from)
	size := s.size
	ss.st.Unlock()
	if size == 0 && s.Until == 0 { // the name of an empty cleaned segment is all that accounts for its offsets
		return nil
	}

	f, err := ss.d.fs.Open(ss.path(s.LogName()))
	if errors.Is(err, fs.ErrNotExist) && !ss.deleted() {
		err = ss.unopened(s, err)
	}
	if _, noted := errors.AsType[*Damage](err); noted {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()

	w := ss.walk(s, &handle{f: readingDevice(f, ss.d.device)}, pos, off, size, scrubStep)
	defer w.close()
	return ss.checkAll(ctx, s, w, progress)
}

// checkAll checks the batches of a walk through s. It notes the damage that it finds, and goes on.
func (ss *segmentStore) checkAll(ctx context.Context, s *segment, w *walker, progress scrubbed) error {
	for reported := w.pos; ctx.Err() == nil; {
		b, err := w.insist()
		switch {
		case err == io.EOF:
			return progress(w.off, w.pos-reported)
		case err == nil:
			w.next(b)
		default:
			if err := ss.over(s, w, err); err != nil {
				return err
			}
		}

		if bytes := w.pos - reported; bytes >= scrubStep {
			reported = w.pos
			if err := progress(w.off, bytes); err != nil {
				return err
			}
			runtime.Gosched() // clients need the processor
		}
	}
	return ctx.Err()
}

// insist is checked for a walk that takes bad sectors for damage. After an error of the device it reads just the one batch
// again, because the error may pass, or be about a later part of the window.
func (w *walker) insist() (record.Batch, error) {
	b, err := w.checked()
	if !errors.Is(err, syscall.EIO) {
		return b, err
	}

	step := w.step
	w.step = record.HeaderSize
	b, err = w.checked()
	w.step = step

	if errors.Is(err, syscall.EIO) {
		err = fmt.Errorf("%w: %w", errUnreadable, err)
	}
	return b, err
}

// deviceFile is a file that is read past the page cache, when the device's scheduler allows it. So it displaces no hot pages.
type deviceFile struct {
	disk.File
	direct disk.DirectReader
	device *iosched.Device
	buf    []byte // begins at a page
}

// readingDevice returns a deviceFile for f, or f itself where the system has no such reads.
func readingDevice(f disk.File, device *iosched.Device) disk.File {
	direct, ok := f.(disk.DirectReader)
	if !ok {
		return f
	}
	return &deviceFile{File: f, direct: direct, device: device}
}

// ReadAt implements disk.File.
func (f *deviceFile) ReadAt(p []byte, off int64) (done int, err error) {
	page := int64(os.Getpagesize())
	grant := f.device.Stream(iosched.Bulk)
	defer func() { grant.Done() }()

	for done < len(p) {
		at := off + int64(done)
		skip := at % page
		grant = grant.Next(min(skip+int64(len(p)-done), scrubStep))

		size := int(nextMultiple(max(grant.Bytes, 1)-1, page))
		if len(f.buf) < size {
			f.buf = offheap.Align(make([]byte, size+int(page)), int(page))
		}

		n, err := f.direct.ReadDirect(f.buf[:size], at-skip)
		done += copy(p[done:], f.buf[min(int(skip), n):n])
		if err != nil && done < len(p) {
			return done, err
		}
	}
	return done, nil
}
