package commitlog

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/space"
	"github.com/klamm/klamm/internal/storage/commitlog/stray"
	"github.com/klamm/klamm/internal/storage/disk"
)

// OpenDir locks a log directory that InitDir has created, and reads its journal. If the last
// stop was not clean, it recovers all logs, several at a time. It refuses a directory that
// is locked, that belongs to another cluster or node, that has a newer format, or that is
// Apache Kafka's, and leaves it unchanged.
//
// The logs can be used before Run, but nothing is flushed in the background.
func OpenDir(f disk.FS, dir string, o DirOptions) (*Dir, error) {
	o = o.normal()
	if err := checkOwner(f, dir, &o); err != nil {
		return nil, err
	}
	lock, err := f.Lock(dir)
	if err != nil {
		return nil, err
	}

	// Until it released the lock, the last process could change what the file says about its write-ahead log.
	meta, err := ReadMeta(f, dir)
	if err != nil {
		return nil, errors.Join(err, lock.Unlock())
	}

	d, err := newDir(f, dir, o, meta, lock)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open log directory %s: %w", dir, err), lock.Unlock())
	}
	if err := d.binding.FindPrevious(); err != nil {
		d.Close()
		return nil, err
	}

	err = d.start()
	if _, ok := errors.AsType[*journal.SyncError](err); ok {
		journal.NoteFailedSync(d.fs, d.path)
	}
	if err != nil {
		d.Close()
		return nil, fmt.Errorf("open log directory %s: %w", dir, err)
	}
	return d, nil
}

// checkOwner returns an error unless a directory belongs to the node in the options.
func checkOwner(f disk.FS, dir string, o *DirOptions) error {
	meta, err := ReadMeta(f, dir)
	switch {
	case err != nil || o.ClusterID == "":
		return err
	case o.ClusterID != meta.ClusterID:
		return fmt.Errorf("%w: %s belongs to cluster %s, and this node to cluster %s", ErrForeign, dir, meta.ClusterID, o.ClusterID)
	case o.NodeID != meta.NodeID:
		return fmt.Errorf("%w: %s belongs to node %d, and this is node %d", ErrForeign, dir, meta.NodeID, o.NodeID)
	}
	return nil
}

// newDir returns a locked directory with the parts that change nothing on the disk. start adds the others.
func newDir(f disk.FS, dir string, o DirOptions, meta Meta, lock disk.Unlocker) (*Dir, error) {
	f, err := caseSensitive(f, dir)
	if err != nil {
		return nil, err
	}

	d := &Dir{
		fs:    f,
		path:  dir,
		opt:   o,
		hooks: o.hooks,
		meta:  meta,
		lock:  lock,
		began: time.Now(),

		watermarks:   journal.NewWatermarks(f, dir),
		device:       o.Devices.Get(disk.DeviceOf(f, dir)),
		activity:     activity{wake: make(chan struct{}, 1)},
		retained:     make(chan struct{}, 1),
		cache:        o.TailCache,
		indexes:      o.Indexes,
		openSegments: openSegments{limit: o.MaxOpenSealed},
		codecs:       record.NewCodecs(1),
		scratch:      sync.Pool{New: func() any { return &scratch{} }},

		failed:    make(chan struct{}),
		logFailed: make(chan struct{}, 1),
		logs:      map[string]*Log{},
		found:     map[string]*Log{},
	}
	d.scrubber = newScrubber(d)
	d.metrics = newMetrics(dir, append(deviceMetrics(d), d.scrubber.collectors()...)...)

	d.space, err = space.NewMonitor(f, dir, space.Options{
		MinFree:      o.MinFree,
		BallastBytes: o.BallastBytes,
		Logger:       o.Logger,
		FullGauge:    d.metrics.full,
	})
	if err != nil {
		return nil, err
	}

	d.writeback.init(d.device, func() error { return d.journal.FlushDevice() }, d.fail)
	d.binding = d.bindWAL()
	d.wal = d.binding.Log()
	d.load = loadMeter{device: d.device, binding: d.binding, metrics: d.metrics, flushers: o.Flushers}
	d.commits.init(d)

	d.indexes.attach(d)
	return d, nil
}

// start opens the journals, recovers the logs after a crash, and makes the directory ready for appends.
func (d *Dir) start() (err error) {
	d.space.MakeRoomToStart()
	if err := d.metrics.register(d.opt.Registerer); err != nil {
		return err
	}

	o := journal.Options{MakeRoom: d.space.UseBallast, Fail: d.fail, Bugs: d.hooks.journal()}
	if d.journal, d.clean, err = journal.Open(d.fs, d.path, o); err != nil {
		return err
	}
	d.rebooted = d.journal.Rebooted() || d.binding.Incomplete()
	d.checkpoints = newCheckpointer(d)

	if d.strays, err = stray.Find(d.fs, d.path, d.opt.Now(), d.opt.Logger); err != nil {
		return err
	}
	d.recent = journal.OpenRecent(d.fs, d.path, o.Bugs)

	if !d.clean || d.binding.HasPrevious() {
		if err := d.recoverLogs(); err != nil {
			return err
		}
		d.restoreWatermarks()
	}
	if err := journal.ForgetFailedSync(d.fs, d.path); err != nil {
		return err
	}
	if err := d.renewRecent(); err != nil {
		return err
	}
	d.space.Check()

	if d.meta.format < metaFormat {
		if err := d.upgrade(); err != nil {
			return err
		}
	}
	return d.binding.Start()
}
