package commitlog

import (
	"errors"
	"fmt"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// An fsync hands all dirty pages of its file to the device at once. So they are written out before, in the steps that the
// scheduler grants.

// deviceFlush is after how many bytes the disk's own cache is flushed. The next commit would have to wait for them.
const deviceFlush = 16 << 20

// dirtyRange is a part of a file that the device does not have yet.
type dirtyRange struct {
	h        *handle
	from, to int64

	// These are nil unless the file belongs to a log.
	store *segmentStore
	s     *segment
}

// dirtyRanges are parts of several files. They keep the files open until release.
type dirtyRanges []dirtyRange

// collect adds what was appended to the logs and not written out.
func (rs dirtyRanges) collect(logs []*logFlusher) dirtyRanges {
	for _, lf := range logs {
		lf.store.st.Lock()
		for _, s := range lf.store.segs.unsynced() {
			rs = rs.add(lf.store, s, 0, s.size)
		}
		lf.store.st.Unlock()
	}
	return rs
}

// add adds what is dirty between two positions of a segment. st is held.
func (rs dirtyRanges) add(store *segmentStore, s *segment, from, to int64) dirtyRanges {
	from = max(from, s.clean())
	if from >= to || s.h == nil {
		return rs
	}

	s.h.refs.Add(1)
	return append(rs, dirtyRange{s.h, from, to, store, s})
}

// release lets go of the files, and returns the memory for other ranges.
func (rs dirtyRanges) release() dirtyRanges {
	for _, r := range rs {
		r.h.release()
	}
	clear(rs)
	return rs[:0]
}

// size returns the bytes in the ranges.
func (rs dirtyRanges) size() (bytes int64) {
	for _, r := range rs {
		bytes += r.to - r.from
	}
	return bytes
}

// cost returns what the scheduler has to grant for the ranges.
func (rs dirtyRanges) cost() (bytes int64) {
	for _, r := range rs {
		bytes += max(r.to-r.from, iosched.OperationBytes)
	}
	return bytes
}

// cut returns how many ranges begin within a grant of so many bytes, and where the grant ends in the last of them.
func (rs dirtyRanges) cut(bytes int64) (n int, end int64) {
	for ; n < len(rs) && rs[n:n+1].cost() <= bytes; n++ {
		bytes -= rs[n : n+1].cost()
	}
	if n > 0 {
		return n, rs[n-1].to
	}

	end = rs[0].from + bytes
	return 1, end - end%iosched.MinStep // so that the next step begins with a page
}

// writeOut hands ranges to the device as its scheduler allows, and waits until it has them. That makes nothing durable. An error
// stops the directory, like that of an fsync, because the kernel reports it only once.
func (w *writeback) writeOut(class iosched.Class, rs dirtyRanges) error {
	if len(rs) == 0 || !w.canWriteOut(rs[0].h.f) {
		return nil
	}

	grant := w.device.Stream(class)
	defer func() { grant.Done() }()

	for len(rs) > 0 {
		grant = grant.Next(rs.cost())
		n, end := rs.cut(grant.Bytes)

		last := &rs[n-1]
		to := last.to
		last.to = end
		err := w.writeStep(rs[:n])
		if err == nil && class != iosched.Foreground {
			err = w.flushDevice(grant.Bytes)
		}
		if errors.Is(err, errors.ErrUnsupported) {
			w.noWriteOut.Store(true)
			return nil
		}
		if err != nil {
			return w.fail(fmt.Errorf("write to the disk: %w; some of what was written is lost, "+
				"so check the disk before you restart the broker", err))
		}

		if last.from, last.to = end, to; end < to {
			n--
		}
		rs = rs[n:]
	}
	return nil
}

func (w *writeback) canWriteOut(f disk.File) bool {
	_, ok := f.(disk.WriteBacker)
	return ok && !w.noWriteOut.Load()
}

// writeStep writes ranges at the same time.
func (w *writeback) writeStep(rs dirtyRanges) error {
	for _, r := range rs[1:] {
		if f, ok := r.h.f.(disk.WriteBacker); ok {
			f.StartWriteBack(r.from, r.to-r.from)
		}
	}

	for _, r := range rs {
		f, ok := r.h.f.(disk.WriteBacker)
		if !ok {
			continue
		}
		if err := f.WriteBack(r.from, r.to-r.from); err != nil {
			return err
		}

		if r.s != nil {
			r.store.st.Lock()
			r.s.written = max(r.s.written, r.to)
			r.store.st.Unlock()
		}
	}
	return nil
}

// flushDevice counts bytes that were written out, and flushes the disk's own cache if no fsync has for a while.
func (w *writeback) flushDevice(written int64) error {
	if w.unflushed.Add(written) < deviceFlush {
		return nil
	}

	err := w.flushCache()
	if err == nil {
		w.noteProgress(0)
	}
	return err
}

// WriteOut hands what was appended to the device, when its scheduler allows it. Whoever copies records in the background calls
// it between appends, without locks, so that the fsync at the end has little to do. Failed tells of an error.
func (l *Log) WriteOut(class iosched.Class) {
	l.writer.copying.Store(true)

	rs := dirtyRanges(nil).collect([]*logFlusher{&l.flusher})
	_ = l.d.writeback.writeOut(class, rs)
	rs.release()
}

// writeInSteps is WriteAt for bytes that will be written out in the background. Linux sizes the page cache's units by the
// write that creates them, and only writes whole units to the device. So one large write would make each step as large.
func (w *writeback) writeInSteps(f disk.File, b []byte, pos int64) (done int, err error) {
	if !w.canWriteOut(f) {
		return f.WriteAt(b, pos)
	}

	step := w.device.Step()
	for done < len(b) && err == nil {
		at := pos + int64(done)
		end := min(int(nextMultiple(at, step)-pos), len(b))

		var n int
		n, err = f.WriteAt(b[done:end], at)
		done += n
	}
	return done, err
}
