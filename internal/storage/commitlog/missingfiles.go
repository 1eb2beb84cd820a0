package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"time"
)

// The files of a running node can be taken away: the disk is unmounted, the directory removed or
// renamed. Writes and fsyncs still succeed then, and the next start finds nothing. So a flush ends
// with a look at the name of the last segment, before anybody learns that the records are durable.
// Therefore a durable log never answers acks=all for records that nobody can find again. What is
// answered without a flush (acks=1, and everything in the page-cache class) can be lost for a second or
// two, until lookForFiles notices.
//
// The look costs 1 to 3 us, an fdatasync 100 us and more (BenchmarkReachable).

// reachable returns an error if the name of the log's last segment no longer leads to its file.
// The log has stopped then, or the whole directory if that is the reason.
func (ss *segmentStore) reachable() error {
	ss.st.Lock()
	h := ss.written()
	if h != nil {
		h.refs.Add(1)
	}
	ss.st.Unlock()
	if h == nil {
		return nil // nobody is writing
	}
	name, gone := h.f.Name(), h.f.Gone()
	h.release()
	if !gone {
		return nil
	}
	ss.st.Lock()
	own := ss.written() != h // it was deleted or replaced here
	ss.st.Unlock()
	if own {
		return nil
	}
	return ss.lost(name, fmt.Errorf("%w, because it was removed or renamed while the broker was running", fs.ErrNotExist))
}

// written returns the open file of the last segment, or nil. st is held.
func (ss *segmentStore) written() *handle {
	if n := len(ss.segs); n > 0 {
		return ss.segs[n-1].h
	}
	return nil
}

// reachable returns an error, and stops the directory, if the directory's name no longer leads to it.
func (d *Dir) reachable() error {
	m, err := ReadMeta(d.fs, d.path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && m.DirectoryID != d.meta.DirectoryID {
		return d.fail(fmt.Errorf("%s was removed, renamed or unmounted while the broker was running; "+
			"bring it back with its files, then start the broker", d.path))
	}
	return nil // other errors may pass
}

// lookForFiles checks the directory and each log that was appended to in the last two seconds.
func (d *Dir) lookForFiles(now time.Time) {
	if d.reachable() != nil {
		return
	}
	d.wal.Look()
	d.wal.CheckVolume()
	for l := range d.all() {
		l.store.st.Lock()
		n := len(l.store.segs)
		written := n > 0 && l.store.segs[n-1].appended >= now.UnixMilli()-2000
		l.store.st.Unlock()
		if written && l.Failed() == nil {
			_ = l.store.reachable() // it logs the reason
		}
	}
}
