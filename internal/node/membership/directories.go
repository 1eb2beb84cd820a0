package membership

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// assignDirectories tells the controller in which log directories this broker has put its replicas (KIP-858). With one
// directory, the controller knows that by itself.
func (b *Broker) assignDirectories(ctx context.Context) error {
	if len(b.Dirs) < 2 {
		return nil
	}
	image := b.Cluster.Image()
	if image == b.assigned {
		return nil
	}
	q := wire.NewAssignReplicasToDirsRequest()
	q.BrokerId, q.BrokerEpoch = b.Config.NodeID, b.Epoch.Load()
	for _, p := range b.Replicas.All() {
		t := image.TopicByID(p.TopicID())
		if t == nil || int(p.Index()) >= len(t.Partitions) || p.LogFailed() { // that one is reported as lost
			continue
		}
		m := t.Partitions[p.Index()]
		if i := slices.Index(m.Replicas, b.Config.NodeID); i < 0 || i < len(m.Directories) && m.Directories[i] == p.Directory() {
			continue
		}
		d := slices.IndexFunc(q.Directories, func(d wire.AssignReplicasToDirsRequestDirectoryData) bool { return d.Id == p.Directory() })
		if d < 0 {
			d = len(q.Directories)
			q.Directories = append(q.Directories, wire.AssignReplicasToDirsRequestDirectoryData{Id: p.Directory()})
		}
		topics := &q.Directories[d].Topics
		if len(*topics) == 0 || (*topics)[len(*topics)-1].TopicId != t.ID {
			*topics = append(*topics, wire.AssignReplicasToDirsRequestTopicData{TopicId: t.ID})
		}
		last := &(*topics)[len(*topics)-1]
		last.Partitions = append(last.Partitions, wire.AssignReplicasToDirsRequestPartitionData{PartitionIndex: p.Index()})
	}
	if len(q.Directories) > 0 {
		ctx, cancel := context.WithTimeout(ctx, beatTimeout)
		defer cancel()
		response, err := b.Cluster.Ask(ctx, q)
		if err != nil {
			return err
		}
		if e := response.(*wire.AssignReplicasToDirsResponse).ErrorCode; e != 0 {
			return code.Error(e)
		}
	}
	b.assigned = image
	return nil
}

// Cordon closes log directories for new replicas, as the configuration says.
func (b *Broker) Cordon(layers config.Layers) {
	paths := b.Config.Keys.List(config.Broker, nodeconfig.KeyCordonedLogDirs, layers)
	if old := b.cordonedPaths.Swap(&paths); old != nil && !slices.Equal(*old, paths) {
		b.heartbeatNow() // until then, the controller takes it for open or closed as before
	}
}

// cordoned returns the log directories that take no new replicas, not nil. The path * means all.
func (b *Broker) cordoned() []wire.UUID {
	ids, paths := []wire.UUID{}, b.CordonedPaths()
	for _, d := range b.Dirs {
		if slices.Contains(paths, "*") || slices.Contains(paths, d.Path()) {
			ids = append(ids, d.Meta().DirectoryID)
		}
	}
	return ids
}
