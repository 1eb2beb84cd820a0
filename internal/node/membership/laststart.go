package membership

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
)

// lastStartFile is the file in the directory of the metadata log that holds a lastStart.
const lastStartFile = "last-start"

// lastStart is what a broker writes down before it registers. At the next start, it shows whether the directory has been
// replaced with a copy. Only a snapshot of the whole volume, taken since that registration, goes unnoticed.
type lastStart struct {
	// incarnation is about to be registered. If the process ends before that, the cluster still knows previous.
	incarnation, previous string
	// inode is that of the file when it was written, or 0 if it is not known. A copy of the file has another one.
	inode uint64
	// status is that of the replicas that have not been in sync since. It outlasts restarts, also clean ones.
	status wire.ReplicaStatus
}

// readLastStart returns false if the file is missing or damaged.
func readLastStart(d disk.FS, dir string) (s lastStart, ok bool, err error) {
	f, err := d.Open(path.Join(dir, lastStartFile))
	if errors.Is(err, fs.ErrNotExist) {
		return s, false, nil
	}
	if err != nil {
		return s, false, err
	}
	_, malformed := fmt.Fscanln(io.NewSectionReader(f, 0, 256), &s.incarnation, &s.previous, &s.inode, &s.status)
	return s, malformed == nil && s.status >= wire.ReplicaIntact && s.status <= wire.ReplicaRestored, f.Close()
}

// write overwrites the file in place, with a fixed size of less than a sector, so that it needs no room on a full disk.
func (s lastStart) write(d disk.FS, dir string) error {
	name := path.Join(dir, lastStartFile)
	f, err := d.Open(name)
	created := errors.Is(err, fs.ErrNotExist)
	if created {
		f, err = d.Create(name)
	}
	if err != nil {
		return err
	}
	_, err = f.WriteAt(fmt.Appendf(nil, "%s %s %20d %d\n", s.incarnation, s.previous, inode(d, name), s.status), 0)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil || !created {
		return err
	}
	return d.SyncDir(dir)
}

// replicaStatus returns how far the replicas of a starting broker can be trusted. b is its registration, cleanEpoch the
// epoch that a clean stop has left or -1, and last is nil if there is no such file.
func replicaStatus(b *metadata.Broker, cleanEpoch int64, last *lastStart, inode uint64) wire.ReplicaStatus {
	status := wire.ReplicaIntact
	if last != nil {
		status = last.status
	}
	switch {
	case b == nil || cleanEpoch == b.Epoch:
		return status
	case cleanEpoch >= 0 && cleanEpoch < b.Epoch:
		return wire.ReplicaRestored
	case last == nil:
	case last.incarnation != b.Incarnation.String() && last.previous != b.Incarnation.String(), last.inode != inode:
		return wire.ReplicaRestored
	}
	return max(status, wire.ReplicaUnverified)
}

// RecordStart tells the replicas how far they can be trusted, and writes down this start. Call it before the broker
// registers, when the metadata is up to date.
func (b *Broker) RecordStart() error {
	d, dir, known := b.Disk, b.MetadataDir.Path(), b.Cluster.Image().Broker(b.Config.NodeID)
	now := lastStart{incarnation: b.Identity.Incarnation.String(), previous: wire.UUID{}.String()}
	if known != nil {
		now.previous = known.Incarnation.String()
	}
	var last *lastStart
	if s, ok, err := readLastStart(d, dir); ok && err == nil {
		last = &s
	}
	now.status = replicaStatus(known, b.PreviousEpoch, last, inode(d, path.Join(dir, lastStartFile)))
	save := func() {
		if err := now.write(d, dir); err != nil {
			b.Logger.Warn("could not write down this start; after a crash, the node may be taken for an old copy",
				"event", "last_start_not_written", "directory", dir, "error", err)
		}
	}

	// Without their write-ahead log, the replicas are as good as an old copy. The next start must know that too.
	lostWAL := len(b.dirsWithoutWAL()) > 0
	if lostWAL {
		now.status = wire.ReplicaRestored
		b.PreviousEpoch = -1
		if err := now.write(d, dir); err != nil {
			return fmt.Errorf("record the loss of the write-ahead log: %w", err)
		}
	} else {
		save()
	}

	if now.status == wire.ReplicaRestored && !lostWAL {
		b.Logger.Warn("the log directories seem to be a copy, and may lack records; their replicas lead only after they "+
			"were compared with the others", "event", "log_dirs_restored", "directory", dir)
	}
	if now.status != wire.ReplicaIntact {
		b.Replicas.Distrust(now.status, func() {
			now.status = wire.ReplicaIntact
			save()
		})
	}
	return nil
}
