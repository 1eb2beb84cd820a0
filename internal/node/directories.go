package node

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/code"
	"github.com/klamm/klamm/internal/protocol/config"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// assignDirectories tells the controller in which log directories this broker has put its replicas (KIP-858). With one
// directory, the controller knows that by itself.
func (n *Node) assignDirectories(ctx context.Context) error {
	if len(n.dirs) < 2 {
		return nil
	}
	image := n.feed.Image()
	if image == n.assigned {
		return nil
	}
	q := wire.NewAssignReplicasToDirsRequest()
	q.BrokerId, q.BrokerEpoch = n.cfg.NodeID, n.epoch.Load()
	for _, p := range n.replicas.All() {
		t := image.TopicByID(p.TopicID())
		if t == nil || int(p.Index()) >= len(t.Partitions) || p.LogFailed() { // that one is reported as lost
			continue
		}
		m := t.Partitions[p.Index()]
		if i := slices.Index(m.Replicas, n.cfg.NodeID); i < 0 || i < len(m.Directories) && m.Directories[i] == p.Directory() {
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
		response, err := n.ask(ctx, q)
		if err != nil {
			return err
		}
		if e := response.(*wire.AssignReplicasToDirsResponse).ErrorCode; e != 0 {
			return code.Error(e)
		}
	}
	n.assigned = image
	return nil
}

// cordonedLogDirs is the config that closes log directories for new replicas (KIP-1066).
const cordonedLogDirs = "cordoned.log.dirs"

// cordon closes log directories for new replicas, as the configuration says.
func (n *Node) cordon(layers config.Layers) {
	paths := n.cfg.Keys.List(config.Broker, cordonedLogDirs, layers)
	if old := n.closed.Swap(&paths); old != nil && !slices.Equal(*old, paths) {
		n.hurry() // until then, the controller takes it for open or closed as before
	}
}

// cordoned returns the log directories that take no new replicas, not nil. The path * means all.
func (n *Node) cordoned() []wire.UUID {
	ids, paths := []wire.UUID{}, *n.closed.Load()
	for _, d := range n.dirs {
		if slices.Contains(paths, "*") || slices.Contains(paths, d.Path()) {
			ids = append(ids, d.Meta().DirectoryID)
		}
	}
	return ids
}

// tellDifferences logs what the configuration file says in vain, because the cluster agreed on another value earlier.
func (n *Node) tellDifferences() {
	if file, cluster, differs := controller.Differs(n.feed.Image(), n.cfg.Keys, n.cfg.Static); differs {
		n.log.Warn("min.insync.replicas in the configuration file differs from the cluster's, which counts; change the file, or the cluster's value with: klamm cluster config --set min.insync.replicas=N",
			"event", "config_differs", "file", file, "cluster", cluster)
	}
}
