package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// generationLayout is the name of a generation: when it began, in UTC.
const generationLayout = "20060102-150405"

// writer uploads the snapshots for which this broker is responsible.
type writer struct {
	*Config
	// turn has room for one token, which guards cluster. Only the engine's rounds use shards.
	turn    chan struct{}
	cluster *series // nil until the generation is known
	shards  map[shardTerm]*series
}

// shardTerm is a shard while one leader has it.
type shardTerm struct {
	prefix string
	epoch  int32
}

// round uploads what has changed.
func (w *writer) round(ctx context.Context) error {
	if !w.InTouch(time.Now()) { // the metadata may be stale, and another broker may have taken over
		return nil
	}
	image := w.Image()
	return errors.Join(w.writeCluster(ctx), w.writeShards(ctx, image))
}

// Writer returns the broker that writes the snapshots of the metadata and takes the restore points, or -1. It is the
// active one with a store that has the lowest id. Controllers need no store, so they cannot do it. self has a store.
func Writer(image *metadata.Image, self int32) int32 {
	for _, b := range image.Brokers() {
		if b.Active() && (b.ID == self && !b.StoreDiffers() || b.HasStore()) {
			return b.ID
		}
	}
	return -1
}

func (w *writer) writeCluster(ctx context.Context) error {
	select {
	case w.turn <- struct{}{}:
		defer func() { <-w.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}

	// Without a topic or a point, nothing would tell this cluster from an earlier one with the same id.
	image := w.Image()
	anonymous := image.NumTopics() == 0 && image.Backup().Latest == 0
	if Writer(image, w.NodeID) != w.NodeID || w.cluster == nil && anonymous {
		return nil
	}

	snapshot := Snapshot(image, w.Keys, w.Layers(image))
	if w.cluster == nil {
		generation, err := w.claimGeneration(ctx, snapshot)
		if err != nil {
			return err
		}
		w.cluster = &series{store: w.Store, clock: w.Clock, prefix: generationsOf(w.ClusterID) + generation + "/"}
	}

	// Another broker may have written since the last round.
	if err := w.cluster.list(ctx); err != nil {
		return err
	}
	return w.cluster.write(ctx, image.Broker(w.NodeID).Epoch, func(writtenAt int64) ([]byte, error) {
		snapshot.WrittenAt = writtenAt
		return tiering.EncodeChecked(snapshot)
	})
}

// claimGeneration returns the generation that has this cluster's snapshots, or a new one, and adds it to the index. So
// a new cluster with the id of a lost one leaves the lost one's snapshots alone.
func (w *writer) claimGeneration(ctx context.Context, own *tiering.ClusterSnapshot) (string, error) {
	folders, err := listSnapshots(ctx, w.Store, generationsOf(w.ClusterID))
	if err != nil {
		return "", err
	}

	generation := ""
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(folders))) {
		snapshot, _, err := readNewest(ctx, w.Store, folders[name], empty[tiering.ClusterSnapshot])
		if err != nil {
			return "", err
		}
		if snapshot != nil && sameCluster(snapshot, own) {
			generation = name
			break
		}
	}

	for at := w.Clock.Now().UTC(); generation == ""; at = at.Add(time.Second) {
		if name := at.Format(generationLayout); folders[name] == nil {
			generation = name
		}
	}
	return generation, put(ctx, w.Store, indexPrefix+w.ClusterID+"/"+generation, nil)
}

// writeShards stops at the first error of the store, because the other shards would each wait for it too.
func (w *writer) writeShards(ctx context.Context, image *metadata.Image) (failure error) {
	led := map[shardTerm]*series{}
	for _, c := range w.Coordinators {
		topic := image.Topic(c.Topic)
		if topic == nil {
			continue
		}

		id := storeID(image, topic.ID)
		for index, p := range topic.Partitions {
			if p.Leader != w.NodeID {
				continue
			}
			term := shardTerm{fmt.Sprintf("%s%s/%d/", shardsOf(w.ClusterID), id, index), p.LeaderEpoch}
			s := w.shards[term]
			if s == nil {
				s = &series{store: w.Store, clock: w.Clock, prefix: term.prefix}
			}
			led[term] = s

			if failure == nil {
				failure = writeShard(ctx, s, term, func(ctx context.Context) ([]tiering.Position, error) {
					return c.Read(ctx, image, int32(index))
				})
			}
		}
	}

	w.shards = led
	return failure
}

func writeShard(
	ctx context.Context, s *series, term shardTerm, read func(context.Context) ([]tiering.Position, error),
) error {
	limited, cancel := context.WithTimeout(ctx, callTimeout)
	positions, err := read(limited)
	cancel()
	switch code.Of(err) {
	case code.None:
	case code.NotCoordinator, code.CoordinatorLoadInProgress, code.CoordinatorNotAvailable:
		return nil // the next round or the next leader does it; meanwhile the shard accepts no commits either
	default:
		return fmt.Errorf("read the offsets for %s: %w", term.prefix, err)
	}

	if !s.listed {
		if err := s.list(ctx); err != nil {
			return err
		}
	}
	if len(positions) == 0 && len(s.keys) == 0 {
		return nil
	}
	snapshot := &tiering.OffsetsSnapshot{Version: tiering.Version, Positions: positions}
	return s.write(ctx, int64(term.epoch), func(writtenAt int64) ([]byte, error) {
		snapshot.WrittenAt = writtenAt
		return tiering.EncodeChecked(snapshot)
	})
}
