package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// tailCacheBytes is how much memory the newest records may take that several consumers read. With ten consumers, this
// saves a third of the processor time.
const tailCacheBytes = 16 << 20

// logDirs are the open directories of a node.
type logDirs struct {
	data     []*commitlog.Dir // those in log.dirs
	metadata *commitlog.Dir   // holds the metadata log; may be one of data
}

// open opens all directories. After an error, close closes those that were opened.
func (l *logDirs) open(e environment) error {
	cache := commitlog.NewTailCache(tailCacheBytes)
	indexes := commitlog.NewIndexCache(commitlog.DefaultIndexBytes)
	devices := new(iosched.Devices)

	// A node that is alone has nobody to copy from, and keeps its files as they are for the log's return.
	repair := e.cfg.RepairsWAL() && !e.identity.Alone
	withoutWAL := func(id string) bool { return repair || e.cfg.AcceptsLoss(id) }

	var lost []*commitlog.LostWALError
	for _, dir := range e.cfg.Dirs() {
		walDir, sharers := e.cfg.WALDir(dir)
		o := commitlog.DirOptions{
			ClusterID: e.identity.ClusterID, NodeID: e.cfg.NodeID, TailCache: cache, Indexes: indexes, Devices: devices,
			WALDir: walDir, WALSharers: sharers, WithoutWAL: withoutWAL, Processors: e.host.Processors,
			RetentionCheckInterval: e.cfg.Duration("log.retention.check.interval.ms"),
			Now:                    e.host.Now, Logger: e.loggers.Logger("commitlog"), Registerer: e.reg,
		}
		if e.host.TuneDir != nil {
			e.host.TuneDir(&o)
		}

		d, err := commitlog.OpenDir(e.host.Disk, dir, o)
		if wal, ok := errors.AsType[*commitlog.LostWALError](err); ok {
			lost = append(lost, wal) // one error names all of them
			continue
		}
		if err != nil {
			return err
		}
		if dir == e.cfg.MetadataDir {
			l.metadata = d
		}
		if slices.Contains(e.cfg.LogDirs, dir) {
			l.data = append(l.data, d)
		}
	}

	if len(lost) > 0 {
		return lostWALs(lost, e.identity.Alone)
	}
	return nil
}

// lostWALs returns the error for a node that cannot start without these write-ahead logs, with its remedies from the safest on.
func lostWALs(lost []*commitlog.LostWALError, alone bool) error {
	var reasons, ids []string
	for _, wal := range lost {
		reasons = append(reasons, wal.Error())
		ids = append(ids, wal.ID)
	}

	remedy := fmt.Sprintf("%s=%s to continue with the records that are left", nodeconfig.KeyWALAcceptLoss, strings.Join(ids, ","))
	if !alone {
		remedy = nodeconfig.KeyWALRepair + "=true to copy the records from other replicas, or else " + remedy
	}
	return fmt.Errorf("%s; if the intact log still exists, mount its volume or name its place in %s; otherwise set %s",
		strings.Join(reasons, "; "), nodeconfig.KeyWALDirs, remedy)
}

// all returns each open directory once.
func (l *logDirs) all() []*commitlog.Dir {
	if l.metadata == nil || slices.Contains(l.data, l.metadata) {
		return l.data
	}
	return append(slices.Clip(l.data), l.metadata)
}

// run runs all directories until ctx ends. runData runs those in log.dirs.
func (l *logDirs) run(ctx context.Context, runData func(context.Context) error) error {
	if slices.Contains(l.data, l.metadata) {
		return runData(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	var err error
	wg.Go(func() {
		defer cancel()
		err = l.metadata.Run(ctx)
	})
	other := runData(ctx)
	cancel()
	wg.Wait()
	return errors.Join(err, other)
}

// close closes the directories of a node that could not be built.
func (l *logDirs) close(log *slog.Logger) {
	for _, d := range l.all() {
		if err := d.Close(); err != nil {
			log.Warn("could not close a log directory", "event", "log_dir_close_failed", "directory", d.Path(), "error", err)
		}
	}
}

// anyPartition returns the name of a partition in the log directories, or "" if they have none.
func (l *logDirs) anyPartition() string {
	for _, d := range l.data {
		for _, id := range d.Found() {
			if id.Topic != controller.ClusterMetadataTopic {
				return fmt.Sprintf("partition %s-%d in %s", id.Topic, id.Partition, d.Path())
			}
		}
	}
	return ""
}
