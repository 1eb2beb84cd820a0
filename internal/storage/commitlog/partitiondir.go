package commitlog

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/storage/commitlog/indexfile"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/commitlog/summaryfile"
)

// partitionDir is the directory of one partition: the operations on its files that need none of the log's state. It takes
// no lock.
type partitionDir struct {
	d  *Dir
	id *ID // the log's; recovery may fill in TopicID
}

func (p partitionDir) path(name string) string { return p.layout().Path(name) }

func (p partitionDir) layout() layout.Dir { return layout.Dir{FS: p.d.fs, Root: p.d.path, ID: p.id} }

// indexes returns the place of the log's index files.
func (p partitionDir) indexes() indexfile.Files {
	return indexfile.Files{Dir: p.layout(), StaleBug: p.d.hooks.staleIndex}
}

// summaries returns the place of the log's summaries.
func (p partitionDir) summaries() summaryfile.Files {
	bugs := summaryfile.Bugs{Stale: p.d.hooks.staleSummary, UncheckedPart: p.d.hooks.uncheckedPart}
	return summaryfile.Files{Dir: p.layout(), SampleBytes: p.d.opt.sample, Bugs: bugs}
}

// idleFiles returns the place of the log's idle producers.
func (p partitionDir) idleFiles() producer.Files {
	bugs := producer.Bugs{StaleIdle: p.d.hooks.staleIdle, IdleAsEmpty: p.d.hooks.idleAsEmpty}
	return producer.Files{Dir: p.layout(), HeapLimit: p.d.opt.HeapProducers, Bugs: bugs}
}

func (p partitionDir) logger() *slog.Logger {
	return p.d.opt.Logger.With("topic", p.id.Topic, "partition", p.id.Partition)
}

// contents lists the directory, and sorts its files by what their names say.
func (p partitionDir) contents() (c contents, err error) {
	list, err := p.d.fs.List(p.path(""))
	if err != nil {
		return c, err
	}
	var all []segmentFile
	for _, e := range list {
		name := e.Name()
		c.seeded = c.seeded || strings.HasSuffix(name, seedExtension)
		if strings.HasSuffix(name, ".deleted") || strings.HasSuffix(name, ".tmp") {
			c.rubbish = append(c.rubbish, name)
		} else if strings.Contains(name, ".log"+keptInfix) {
			c.kept = append(c.kept, name)
		} else if id, ok := layout.ParseSegment(name); ok {
			info, err := e.Info()
			if err != nil {
				return c, err
			}
			all = append(all, segmentFile{id, info.Size()})
		}
	}
	c.mark, c.marked = layout.FindStartMark(list)
	if p.d.hooks.noGenerations {
		c.mark.Since = 0
	}

	// In this order, a file comes after all that can replace it. Few of those reach any one offset: the newest without an end,
	// and what cleaners have written.
	slices.SortFunc(all, func(a, b segmentFile) int { return cmp.Or(cmp.Compare(a.Base, b.Base), cmp.Compare(b.Gen, a.Gen)) })
	var reaching []layout.SegmentID
	for _, f := range all {
		replaced := slices.ContainsFunc(reaching, func(o layout.SegmentID) bool { return o.Replaces(f.SegmentID) })
		if f.Gen < c.mark.Since || replaced && !p.d.hooks.noGenerations {
			c.replaced = append(c.replaced, f)
		} else {
			c.segments = append(c.segments, f)
		}

		reaching = slices.DeleteFunc(reaching, func(o layout.SegmentID) bool {
			return o.Until > 0 && o.Until <= f.Base || f.Until == 0 && o.Gen <= f.Gen
		})
		if !slices.ContainsFunc(reaching, func(o layout.SegmentID) bool { return o.Until == 0 && o.Gen >= f.Gen }) {
			reaching = append(reaching, f.SegmentID)
		}
	}

	c.rubbish = append(c.rubbish, strayKeyFiles(list, c.segments)...)
	return c, nil
}

// putMark marks start as the start of the log. This is durable after the next fsync of the
// directory. Segments of generations before since no longer count.
func (p partitionDir) putMark(start int64, since uint32) error {
	list, err := p.d.fs.List(p.path(""))
	if err != nil {
		return err
	}
	old, ok := layout.FindStartMark(list)
	m := layout.StartMark{Start: start, Since: max(old.Since, since), Topic: p.id.TopicID}
	switch {
	case ok && old == m:
		return nil
	case ok:
		return p.d.fs.Rename(p.path(old.Name()), p.path(m.Name()))
	}
	f, err := p.d.fs.Create(p.path(m.Name()))
	if err != nil {
		return err
	}
	return f.Close()
}

// create creates the file of a segment, under its name with ext added.
func (p partitionDir) create(id layout.SegmentID, ext string, o *Options) (*segment, error) {
	f, err := p.d.fs.Create(p.path(id.LogName() + ext))
	if err != nil {
		return nil, err
	}
	s := newEmptySegment(id)
	s.h = newHandle(f)
	if o.SegmentJitterMs > 0 {
		s.jitter = rand.Int64N(o.SegmentJitterMs + 1)
	}
	if o.Preallocate || o.Reserved {
		// If there is no space, the write will report it.
		n := o.SegmentBytes
		if !o.Preallocate {
			n = min(n, p.d.opt.ReserveBytes)
		}
		if n > 0 && f.Allocate(0, n, false) == nil {
			s.alloc = n
		}
	}
	return s, nil
}

// removeFiles removes the files of a segment, if they exist.
func (p partitionDir) removeFiles(id layout.SegmentID) error {
	return p.remove(append(id.CacheNames(), id.LogName()))
}

// remove removes those of the files that exist.
func (p partitionDir) remove(names []string) error {
	for _, name := range names {
		if err := p.d.fs.Remove(p.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// delete deletes the files of a replaced segment: after Options.FileDeleteDelayMs, or now if the disk is full. It only logs
// errors, because recovery tries again.
func (p partitionDir) delete(s layout.SegmentID, o *Options) {
	err := p.remove(s.CacheNames())
	if err == nil {
		name := p.path(s.LogName())
		if delay := o.FileDeleteDelayMs; delay <= 0 || p.d.space.Full() {
			err = p.d.fs.Remove(name)
		} else if err = p.d.fs.Rename(name, name+".deleted"); err == nil {
			p.d.removeLater(name+".deleted", delay)
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		p.logger().Warn("a deleted file could not be removed", "event", "file_not_removed", "path", p.path(s.LogName()), "err", err)
	}
}

// syncParent makes the directory's own name durable.
func (p partitionDir) syncParent() error {
	if err := p.d.fs.SyncDir(p.d.path); err != nil {
		return p.d.fail(fmt.Errorf("fsync directory %s: %w", p.d.path, err))
	}
	return nil
}

// sync makes the names of the directory's files durable. If the directory is missing, it returns the result of lost.
func (p partitionDir) sync(lost func(name string, err error) error) error {
	name := p.path("")
	if err := p.d.fs.SyncDir(name); errors.Is(err, fs.ErrNotExist) {
		return lost(name, err)
	} else if err != nil {
		return p.d.fail(fmt.Errorf("fsync directory %s: %w", name, err))
	}
	return nil
}

// keptInfix follows a segment's name in the name of a file with unfinished writes.
const keptInfix = ".cut-"

// segmentFile is a segment's file on disk.
type segmentFile struct {
	layout.SegmentID
	size int64
}

// contents is the content of a partition's directory.
type contents struct {
	segments []segmentFile // that make up the log, by offset
	replaced []segmentFile // by newer generations
	rubbish  []string      // files that were being written or removed
	kept     []string      // unfinished writes that recovery has put aside
	mark     layout.StartMark
	marked   bool // mark exists
	seeded   bool // there is a Seed
}
