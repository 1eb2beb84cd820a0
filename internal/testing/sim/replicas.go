package sim

import (
	"fmt"
	"hash/crc64"
	"log/slog"
	"slices"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/sim/history"
)

// eachLog calls visit for the logs of some topics on a machine on which no node runs.
func eachLog(m *Machine, topics []string, visit func(*commitlog.Log) error) error {
	for _, path := range m.c.LogDirs {
		if err := eachLogIn(m.Disk(), path, topics, visit); err != nil {
			return fmt.Errorf("%s on broker %d: %w", path, m.ID, err)
		}
	}
	return nil
}

func eachLogIn(d disk.FS, path string, topics []string, visit func(*commitlog.Log) error) error {
	meta, err := commitlog.ReadMeta(d, path)
	if err != nil {
		return err
	}
	dir, err := commitlog.OpenDir(d, path, commitlog.DirOptions{Logger: slog.New(slog.DiscardHandler), ClusterID: meta.ClusterID, NodeID: meta.NodeID})
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	for _, id := range dir.Found() {
		if !slices.Contains(topics, id.Topic) {
			continue
		}
		l, err := dir.Open(id, commitlog.DefaultOptions(), nil)
		if err == nil {
			err = visit(l)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", keyOf(id.Topic, id.Partition), err)
		}
	}
	return nil
}

// replicas reads the logs of topics from a machine on which no node runs.
func replicas(m *Machine, topics ...string) (all []history.Replica, err error) {
	err = eachLog(m, topics, func(l *commitlog.Log) error {
		r := history.Replica{Key: keyOf(l.ID().Topic, l.ID().Partition), Broker: m.ID, High: l.Bounds().HighWatermark, Sums: map[int64]uint64{}}
		if m.c.Store != nil {
			r.Stored = l.Bounds().Start
		}
		if err := sum(l, &r); err != nil {
			return err
		}
		all = append(all, r)
		return nil
	})
	return all, err
}

var table = crc64.MakeTable(crc64.ECMA)

// sum adds a checksum for each batch below the high watermark.
func sum(l *commitlog.Log, r *history.Replica) error {
	var s commitlog.Slice
	defer s.Release()
	for at := l.Bounds().Start; at < r.High; at = s.NextOffset() {
		if err := l.Read(&s, at, r.High, 1<<20, true, commitlog.ReadBytes); err != nil {
			return err
		}
		if s.Len() == 0 {
			return fmt.Errorf("nothing at offset %d below the high watermark %d", at, r.High)
		}
		for rest := s.Bytes(); len(rest) > 0; {
			b, after, err := record.Next(rest)
			if err != nil {
				return err
			}
			r.Sums[b.BaseOffset()] = crc64.Checksum(rest[:len(rest)-len(after)], table)
			rest = after
		}
	}
	return nil
}
