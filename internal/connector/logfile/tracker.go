package logfile

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/tail"
)

const (
	// maxFiles limits the open files and the slots of a task.
	maxFiles = 4096
	// scanAttempts is how often a scan begins again because files have moved, before it leaves new files to the next one.
	scanAttempts = 3
	// rotationTime is how long the steps of a rotation may look like a problem before the task warns.
	rotationTime = 10 * time.Second
	// closeDelay is how long a file that has left the patterns stays open after its last change.
	closeDelay = time.Minute
	// forgetDelay is how long a cursor waits for its content to appear again. It is longForgetDelay while files may be out of
	// sight, because forgetting a file that returns would repeat its lines.
	forgetDelay     = time.Minute
	longForgetDelay = 24 * time.Hour
)

// slot is a source partition.
type slot struct {
	cursor   *cursor // nil if it is free
	stored   offset
	isStored bool
}

// tracker knows which file has the content of each cursor.
type tracker struct {
	env       connect.Env
	finder    finder
	unwrapped bool // line.format is not plain

	files   map[fileID]*file
	slots   []slot
	refused map[string]time.Time // when a path last failed
}

func newTracker(env connect.Env) (*tracker, error) {
	t := &tracker{env: env, files: map[fileID]*file{}, refused: map[string]time.Time{}}
	t.finder = finder{checkPath: env.CheckPath, refuse: t.refuse}
	t.unwrapped = env.Config.String("line.format") != formatPlain

	for _, pattern := range env.Config.List("path") {
		if err := env.CheckPath(pattern); err != nil {
			return nil, err
		}

		pattern = filepath.Clean(pattern)
		if filepath.Base(pattern) == anyDepth {
			pattern = filepath.Join(pattern, "*")
		}
		t.finder.patterns = append(t.finder.patterns, pattern)
	}
	return t, nil
}

// restore makes a cursor of each stored offset. The first scan finds their files.
func (t *tracker) restore(stored func(partition map[string]any) map[string]any) error {
	for i := range maxFiles {
		fields := stored(partitionOf(i))
		if fields == nil {
			continue
		}
		o, err := parseOffset(fields)
		if err != nil {
			return fmt.Errorf("slot %d: %w", i, err)
		}

		t.slots = append(t.slots, make([]slot, i-len(t.slots))...)
		t.slots = append(t.slots, slot{stored: o, isStored: true})
		if o.position > 0 {
			o.unwrapped = t.unwrapped
			t.slots[i].cursor = &cursor{offset: o, slot: i, lostAt: time.Now()}
		}
	}
	return nil
}

// scan gives each file that has lines to read a cursor.
func (t *tracker) scan() error {
	for range scanAttempts {
		stable, err := t.list()
		if err == nil && stable {
			stable, err = t.assign()
		}
		if err != nil {
			return err
		}

		if stable {
			t.retireFiles()
			t.retireCursors()
			break
		}
	}
	return nil
}

// logs returns the cursors that have a file, by log and with the oldest first.
func (t *tracker) logs() (logs [][]*cursor) {
	cursors := t.cursors(func(c *cursor) bool { return c.file != nil })
	slices.SortFunc(cursors, func(a, b *cursor) int { return cmp.Or(cmp.Compare(a.log, b.log), compareAge(a.file, b.file)) })

	for i, c := range cursors {
		if i == 0 || c.log != cursors[i-1].log {
			logs = append(logs, nil)
		}
		logs[len(logs)-1] = append(logs[len(logs)-1], c)
	}
	return logs
}

// appendOffsets appends a record for each offset that has changed since the last call.
func (t *tracker) appendOffsets(records []connect.Record) []connect.Record {
	for i := range t.slots {
		s := &t.slots[i]
		if o := s.cursor.current(); o != s.stored || !s.isStored {
			s.stored = o
			s.isStored = true
			records = append(records, connect.Record{SourcePartition: partitionOf(i), SourceOffset: o.fields()})
		}
	}
	return records
}

func (t *tracker) close() {
	for _, f := range t.files {
		f.close()
	}
}

func (t *tracker) cursors(keep func(*cursor) bool) (cursors []*cursor) {
	for _, s := range t.slots {
		if s.cursor != nil && keep(s.cursor) {
			cursors = append(cursors, s.cursor)
		}
	}
	return cursors
}

// assign decides for each file without a cursor whether it is known, a copy or new. It returns false if a log was truncated
// meanwhile, because the listing may then lack its copy.
func (t *tracker) assign() (stable bool, err error) {
	var unknown []*file
	for _, f := range t.files {
		if f.archive == nil {
			f.head = nil
		}
		if f.cursor == nil && f.info.Size() > 0 && f.err == nil {
			unknown = append(unknown, f)
		}
	}
	if len(unknown) == 0 {
		t.upgradeCursors(nil)
		return true, nil
	}
	slices.SortFunc(unknown, func(a, b *file) int { return compareAge(b, a) })

	if t.detachTruncated(unknown) {
		return false, nil
	}
	t.resume(unknown)

	originals := map[string][]*file{} // by the base name of the log
	for _, c := range t.cursors(func(c *cursor) bool { return c.file != nil }) {
		base := filepath.Base(c.file.log)
		originals[base] = append(originals[base], c.file)
	}

	var added []*file
	for _, f := range unknown {
		base := filepath.Base(f.log)
		if f.cursor == nil && f.err == nil && !t.isCopy(f, originals[base]) {
			originals[base] = append(originals[base], f)
			added = append(added, f)
		}
	}

	// A copy looks new if its original was truncated just before the two were compared.
	if len(added) > 0 && t.detachTruncated(added) {
		return false, nil
	}
	for _, f := range added {
		if err := t.addCursor(f); err != nil {
			return false, err
		}
	}

	t.upgradeCursors(added)
	return true, nil
}

// detachTruncated takes the cursors from the files that no longer have their content, among those related to others.
func (t *tracker) detachTruncated(others []*file) (found bool) {
	for _, c := range t.cursors(func(c *cursor) bool { return c.file != nil && c.file.archive == nil }) {
		isRelated := func(f *file) bool { return f.related(c.file.log) }
		if slices.ContainsFunc(others, isRelated) && errors.Is(c.reader.Verify(), tail.ErrChanged) {
			c.detach()
			found = true
		}
	}
	return found
}

// resume finds the content of the cursors that have lost their files. The surest matches come first.
func (t *tracker) resume(unknown []*file) {
	t.match(unknown, func(c *cursor, f *file) (bool, error) {
		if f.id.inode != c.inode {
			return false, nil
		}
		return c.resumeIn(f)
	})

	t.match(unknown, func(c *cursor, f *file) (bool, error) {
		if !f.rotated() || !f.related(c.log) {
			return false, nil
		}
		return c.resumeIn(f)
	})

	// Different logs may begin with the same few lines.
	t.match(unknown, func(c *cursor, f *file) (bool, error) {
		if f.log != c.log && c.position < headBytes && !c.mayHaveMovedTo(f) {
			return false, nil
		}

		ok, err := c.resumeIn(f)
		if ok && !f.rotated() {
			t.env.Warn("a new file has the lines that were read from another, so the task continues after them",
				"event", "connect_file_replaced", "path", f.path, "position", c.position)
		}
		return ok, err
	})

	t.match(unknown, func(c *cursor, f *file) (bool, error) {
		if !f.rotated() || !f.related(c.log) || c.finished && c.file == nil {
			return false, nil
		}

		ok, err := c.resumeAfter(f)
		if ok {
			t.env.Warn("a log was written to after it was copied, so lines may be missing; rotate it by renaming",
				"event", "connect_log_lost", "path", c.log)
		}
		return ok, err
	})
}

// match calls try for each cursor that seeks a file, with one free file after another until it succeeds.
func (t *tracker) match(files []*file, try func(*cursor, *file) (bool, error)) {
	for _, c := range t.cursors((*cursor).seeking) {
		for _, f := range files {
			if f.cursor != nil || f.err != nil {
				continue
			}

			var ok bool
			ok, f.err = try(c, f)
			f.release()
			if ok {
				break
			}
		}
	}
}

// isCopy reports whether a rotated file only repeats one that is read or about to be, or whether that cannot be told. With
// copytruncate, a file is such a copy until its original is truncated.
func (t *tracker) isCopy(f *file, originals []*file) bool {
	if !f.rotated() {
		return false
	}
	if f.original != nil && f.original.cursor != nil {
		return true
	}
	defer f.release()

	var head []byte
	if head, f.err = tail.ReadAt(f.content(), 0, headBytes); f.err != nil || len(head) == 0 {
		return true
	}

	for _, other := range originals {
		if !f.related(other.log) && !other.related(f.log) {
			continue
		}

		var isCopy bool
		if isCopy, f.err = f.isCopyOf(other, head); f.err != nil {
			return true
		}
		if isCopy {
			t.noteCopy(f, other)
			return true
		}
	}
	return false
}

func (t *tracker) noteCopy(f, original *file) {
	// Only an archive cannot be truncated, and only an archive is slow to compare.
	if original.archive != nil {
		f.original = original
	}

	// A file and its own archive are expected to be the same, whichever of them has the cursor.
	isOwnArchive := !f.listed || !original.listed || original.path == f.path+original.compression
	if !isOwnArchive && !f.warned && (f.idle() >= rotationTime || f.original != nil) {
		f.warned = true
		t.env.Warn("a rotated file is not read, because another begins with the same lines",
			"event", "connect_log_copy_ignored", "path", f.path, "original", original.path)
	}
}

func (t *tracker) addCursor(f *file) error {
	i := slices.IndexFunc(t.slots, func(s slot) bool { return s.cursor == nil })
	if i < 0 {
		i = len(t.slots)
		t.slots = append(t.slots, slot{})
	}
	if i >= maxFiles {
		return errTooManyFiles
	}

	reader, err := tail.Open(f.content(), 0)
	if err != nil {
		return err
	}

	c := &cursor{offset: offset{log: f.log, unwrapped: t.unwrapped}, slot: i}
	c.attach(f, reader, nil)
	t.slots[i].cursor = c
	return nil
}

// retireFiles closes the files that have left the patterns, and warns about those that stay unreadable.
func (t *tracker) retireFiles() {
	for id, f := range t.files {
		if f.err != nil && !f.warned && f.idle() >= rotationTime {
			f.warned = true
			t.warnOfUnreadable(f.path, f.err)
		}

		// A damaged archive stays as it is, but the error of another file may pass.
		if f.err != nil && f.archive == nil && f.warned {
			f.err = nil
		}

		c := f.cursor
		if f.listed || c != nil && (c.state != atEnd && f.err == nil || f.idle() < closeDelay) {
			continue
		}
		if c != nil {
			c.current()
			c.detach()
		}
		f.close()
		delete(t.files, id)
	}
}

// retireCursors frees the slots of cursors whose content is gone, and warns if they had not reached its end.
func (t *tracker) retireCursors() {
	delay := forgetDelay
	if len(t.refused) > 0 || len(t.files) == 0 {
		delay = longForgetDelay
	}

	for _, c := range t.cursors(func(c *cursor) bool { return c.file == nil }) {
		lost := time.Since(c.lostAt)
		if c.position > 0 && !c.finished && !c.warned && lost >= rotationTime {
			c.warned = true
			t.env.Warn("a log was truncated or removed, and no rotated file continues it; any later lines are missing",
				"event", "connect_log_lost", "path", c.path, "position", c.position)
		}

		if c.position == 0 || lost >= delay {
			t.slots[c.slot].cursor = nil
		}
	}
}
