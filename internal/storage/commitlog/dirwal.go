package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/space"
	"github.com/klamm/klamm/internal/storage/commitlog/walbinding"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/wal"
)

// LostWALError is the error of OpenDir if the last process has left a separate write-ahead log that is missing, stale or damaged.
type LostWALError = walbinding.LostError

// LostWAL returns the id of a write-ahead log that this start or an earlier one has done without, or "". The directory's durable
// logs may lack acknowledged records then.
func (d *Dir) LostWAL() string { return d.binding.Lost() }

// ForgetLostWAL durably resets LostWAL. The caller has made sure that nobody takes the logs for complete.
func (d *Dir) ForgetLostWAL() error { return d.binding.ForgetLost() }

// AbandonedWAL returns why the write-ahead log is not in DirOptions.WALDir. It returns nil if it is, or if that is not set.
func (d *Dir) AbandonedWAL() error { return d.binding.Abandoned() }

// WALWait returns how long a commit has been waiting for the volume of a separate write-ahead log, or 0 if none is.
func (d *Dir) WALWait() time.Duration { return d.wal.VolumeWait() }

// WALProblem returns what an operator has to know about the volume in DirOptions.WALDir, or "".
func (d *Dir) WALProblem() string { return d.binding.Problem() }

// WALVolume returns DirOptions.WALDir if the write-ahead log is there now and that is another volume, and otherwise "".
func (d *Dir) WALVolume() string { return d.binding.Volume() }

// AllowWALCompression says whether the write-ahead log may compress its entries while the disk is the limit. At first it may not.
func (d *Dir) AllowWALCompression(allowed bool) { d.wal.AllowCompression(allowed) }

// bindWAL returns the binding of the directory's write-ahead log.
func (d *Dir) bindWAL() *walbinding.Binding {
	diskBytes, _ := d.space.Size() // without it, appends do without the log

	return walbinding.New(d.fs, d.path, d.meta.wal, walbinding.Options{
		DirectoryID: d.meta.DirectoryID,
		NodeID:      d.meta.NodeID,
		DiskBytes:   diskBytes,
		Device:      d.device,
		Devices:     d.opt.Devices,

		VolumeDir:  d.opt.WALDir,
		Sharers:    d.opt.WALSharers,
		FileBytes:  d.opt.WALFileBytes,
		ReplayOnly: d.opt.WALReplayOnly,
		WithoutWAL: d.opt.WithoutWAL,

		Log: wal.Options{
			Space:       d.space.HasSpare,
			Written:     d.load.walCommitted,
			SettleAll:   d.writeback.settleAll,
			MaxLag:      d.writeback.limit,
			Processors:  d.opt.Processors,
			CompressAll: d.opt.compressWAL,
			ReuseEarly:  d.hooks.reuseEarly,
		},
		Store:        walRecordStore{fs: d.fs, dir: d.path, meta: d.meta, space: d.space},
		SyncSegments: d.syncWALEntries,
		Fail:         d.fail,
		Err:          d.Err,

		Logger:         d.opt.Logger,
		AbandonedGauge: d.metrics.abandoned,
		Bugs:           d.hooks.binding(),
	})
}

// syncWALEntries implements walbinding.Options.SyncSegments.
func (d *Dir) syncWALEntries() (tell func(), err error) {
	logs := slices.SortedFunc(d.all(), func(a, b *Log) int { return strings.Compare(a.name(), b.name()) })
	logs = slices.DeleteFunc(logs, func(l *Log) bool { return d.wal.Last(&l.flusher.inWAL) == 0 || d.hooks.abandonUnsynced })

	var syncs errgroup.Group
	syncs.SetLimit(d.opt.Flushers)
	flushed := make([]int64, len(logs))
	for i, l := range logs {
		syncs.Go(func() (err error) {
			l.flusher.fmu.Lock()
			defer l.flusher.fmu.Unlock()

			flushed[i], err = l.flusher.syncSegments(nil)
			if l.Failed() != nil {
				return d.Err() // if only this log was deleted or is offline, the others go on
			}
			return err
		})
	}
	if err := syncs.Wait(); err != nil {
		return nil, err
	}

	d.mu.Lock()
	closed := d.closed
	d.mu.Unlock()
	if closed { // the logs were not synced then
		return nil, fs.ErrClosed
	}

	return func() {
		for i, l := range logs {
			l.flusher.tell(flushed[i])
		}
	}, nil
}

// walRecordStore keeps the record of a separate write-ahead log in meta.properties.
type walRecordStore struct {
	fs    disk.FS
	dir   string
	meta  Meta // the rest of the file, which does not change while the directory is open
	space *space.Monitor
}

// Load implements walbinding.RecordStore.
func (s walRecordStore) Load() (walbinding.Record, error) {
	m, err := ReadMeta(s.fs, s.dir)
	return m.wal, err
}

// Save implements walbinding.RecordStore. On a full disk it uses the space of the ballast.
func (s walRecordStore) Save(record walbinding.Record) error {
	m := s.meta
	m.wal = record

	err := writeMeta(s.fs, s.dir, m)
	if errors.Is(err, disk.ErrFull) && s.space.RemoveBallast() {
		err = writeMeta(s.fs, s.dir, m)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path.Join(s.dir, layout.MetaFile), err)
	}
	return nil
}
