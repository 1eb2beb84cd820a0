package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/saturation"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Kinds of endpoints that DescribeCluster lists (KIP-919).
const (
	brokerEndpoints     = 1
	controllerEndpoints = 2
)

// clusterAPIs serves the APIs about the cluster as a whole: its nodes, the metadata quorum and log directories.
type clusterAPIs struct {
	permissions
	failures
	endpoints
	controller          *controllerClient
	replicas            *replica.Set
	dirs                []*commitlog.Dir
	services            func() []ServiceHealth  // may be nil
	saturated           func() []saturation.Dir // may be nil
	nodeID              int32
	clusterID           string
	controllerListeners []string
}

// describeCluster lists the brokers, or the controllers if it is asked on a controller listener (KIP-700).
func (api *clusterAPIs) describeCluster(c *rpc.Call, q *wire.DescribeClusterRequest, _ *rpc.Reply) wire.Message {
	a := &wire.DescribeClusterResponse{}
	a.Default()
	a.ClusterId = api.clusterID
	if err := api.checkEndpointType(q.EndpointType, c.Conn.Listener); err != nil {
		a.ErrorCode, a.ErrorMessage = api.failure(err)
		return a
	}
	a.EndpointType = q.EndpointType
	if q.EndpointType == controllerEndpoints {
		if !api.allowed(c, auth.Alter, auth.Cluster, auth.ClusterName) { // controllers are shown to fewer clients than brokers
			a.ErrorCode, a.ErrorMessage = api.failure(code.ClusterAuthorizationFailed)
			return a
		}
		for _, controller := range api.feed.Image().Controllers() {
			for _, e := range controller.EndPoints {
				if e.Name == c.Conn.Listener {
					a.Brokers = append(a.Brokers, wire.DescribeClusterResponseDescribeClusterBroker{BrokerId: controller.ControllerId, Host: e.Host, Port: int32(e.Port)})
				}
			}
		}
		if tcp, ok := c.Conn.Local.(*net.TCPAddr); ok && len(a.Brokers) == 0 { // a node that is alone does not register its controller
			a.Brokers = append(a.Brokers, wire.DescribeClusterResponseDescribeClusterBroker{BrokerId: api.nodeID, Host: tcp.IP.String(), Port: int32(tcp.Port)})
		}
		if id, _, ok := api.controller.Leader(); ok {
			a.ControllerId = id
		}
		a.ClusterAuthorizedOperations = api.operations(q.IncludeClusterAuthorizedOperations, c, auth.Cluster, auth.ClusterName)
		return a
	}
	var active []int32
	api.reachable(api.feed.Image(), c.Conn, q.IncludeFencedBrokers, func(broker *metadata.Broker, host string, port int32) {
		if !broker.Fenced {
			active = append(active, broker.ID)
		}
		a.Brokers = append(a.Brokers, wire.DescribeClusterResponseDescribeClusterBroker{BrokerId: broker.ID, Host: host, Port: port, Rack: broker.Rack, IsFenced: broker.Fenced})
	})
	if len(active) > 0 {
		a.ControllerId = api.controller.broker(active)
	}
	a.ClusterAuthorizedOperations = api.operations(q.IncludeClusterAuthorizedOperations, c, auth.Cluster, auth.ClusterName)
	return a
}

// checkEndpointType returns an error unless the listener can list endpoints of that type.
func (api *clusterAPIs) checkEndpointType(kind int8, listener string) error {
	switch controllers := slices.Contains(api.controllerListeners, listener); {
	case kind != brokerEndpoints && kind != controllerEndpoints:
		return code.Errorf(code.UnsupportedEndpointType, "unknown endpoint type %d; use 1 for brokers or 2 for controllers", kind)
	case controllers && kind == brokerEndpoints:
		return code.Errorf(code.MismatchedEndpointType, "this is a controller listener, which lists only controllers; use endpoint type 2, or connect to a broker")
	case !controllers && kind == controllerEndpoints:
		return code.Errorf(code.MismatchedEndpointType, "this is a broker listener, which lists only brokers; use endpoint type 1, or connect to a controller")
	}
	return nil
}

// describeQuorum returns the state of the metadata quorum (KIP-595).
func (api *clusterAPIs) describeQuorum(ctx context.Context, c *rpc.Call, q *wire.DescribeQuorumRequest, r *rpc.Reply) wire.Message {
	if tooMany(r, len(q.Topics)) {
		return nil
	}
	a := &wire.DescribeQuorumResponse{}
	if !api.allowed(c, auth.Describe, auth.Cluster, auth.ClusterName) {
		a.ErrorCode = int16(code.ClusterAuthorizationFailed)
		return a
	}
	response, err := api.controller.ask(ctx, c, q)
	if err != nil {
		a.ErrorCode, a.ErrorMessage = api.failure(err)
		return a
	}
	return response
}

// alterReplicaLogDirs moves partitions to other log directories of this broker (KIP-113). It does not wait for them.
func (api *clusterAPIs) alterReplicaLogDirs(c *rpc.Call, q *wire.AlterReplicaLogDirsRequest, _ *rpc.Reply) wire.Message {
	a := &wire.AlterReplicaLogDirsResponse{}
	allowed := api.allowed(c, auth.Alter, auth.Cluster, auth.ClusterName)
	if _, asked := q.Tags.Field(tagged.Scrubs); asked {
		a.Tags = api.startScrubs(allowed)
	}

	for _, dir := range q.Dirs {
		for _, t := range dir.Topics {
			i := slices.IndexFunc(a.Results, func(r wire.AlterReplicaLogDirsResponseAlterReplicaLogDirTopicResult) bool {
				return r.TopicName == t.Name
			})
			if i < 0 {
				i = len(a.Results)
				a.Results = append(a.Results, wire.AlterReplicaLogDirsResponseAlterReplicaLogDirTopicResult{TopicName: t.Name})
			}
			r := &a.Results[i]
			for _, index := range t.Partitions {
				err := error(code.ClusterAuthorizationFailed)
				if allowed {
					err = api.moveTo(t.Name, index, dir.Path)
				}
				e, _ := api.failure(err)
				r.Partitions = append(r.Partitions, wire.AlterReplicaLogDirsResponseAlterReplicaLogDirPartitionResult{PartitionIndex: index, ErrorCode: e})
			}
		}
	}
	return a
}

func (api *clusterAPIs) moveTo(topic string, index int32, path string) error {
	p, err := api.replicas.Partition(topic, index)
	if errors.Is(err, code.NotLeaderOrFollower) { // a reassignment may bring it, and then it goes there at once
		if err := api.replicas.Prefer(topic, index, path); err != nil {
			return err
		}
		return code.ReplicaNotAvailable
	}
	if err != nil {
		return err
	}
	return api.replicas.Move(p, path)
}

func dirtOf(l *commitlog.Log) *wire.Tags {
	d := l.Compactor().Dirt()
	about := struct {
		Dirty     int64  // bytes
		Compacted int64  // ms since 1970, or 0
		Problem   string `json:",omitempty"`
	}{Dirty: d.Dirty}
	if !d.Cleaned.IsZero() {
		about.Compacted = d.Cleaned.UnixMilli()
	}
	if d.Problem != nil {
		about.Problem = d.Problem.Error()
	}
	return ownTag(tagged.Dirt, about)
}

// deletedIn returns the deleted topics with the bytes that they take in a log directory.
func (api *clusterAPIs) deletedIn(dir *commitlog.Dir) *wire.Tags {
	type topic struct {
		Name, ID             string
		Partitions, Replicas int
		At, Until            int64 // ms since 1970
		By                   string
		Bytes                int64
		RemoteBytes          int64 `json:",omitempty"` // in the store; every log directory says the same
	}
	list := []topic{}
	bytes := dir.Kept()
	image := api.feed.Image()
	for d := range image.DeletedTopics() {
		t := topic{Name: d.Name, ID: d.ID.String(), Partitions: len(d.Partitions), At: d.At, Until: d.Until, By: d.By, Bytes: bytes[d.ID]}
		if len(d.Partitions) > 0 {
			t.Replicas = len(d.Partitions[0].Replicas)
		}
		for i := range d.Partitions {
			if tier := image.Tier(metadata.PartitionID{Topic: d.ID, Index: int32(i)}); tier != nil {
				t.RemoteBytes += tier.Bytes
			}
		}
		list = append(list, t)
	}
	return ownTag(tagged.DeletedTopics, list)
}

// ownTag returns a tagged field of our own with JSON.
func ownTag(id uint32, about any) *wire.Tags {
	text, err := json.Marshal(about)
	if err != nil {
		panic(fmt.Sprintf("api: %T has no JSON: %v", about, err))
	}
	return wire.OneTag(id, text)
}

// describeLogDirs returns the partitions in each log directory, and its total and usable space (KIP-113, KIP-827).
func (api *clusterAPIs) describeLogDirs(c *rpc.Call, q *wire.DescribeLogDirsRequest, _ *rpc.Reply) wire.Message {
	a := &wire.DescribeLogDirsResponse{}
	if !api.allowed(c, auth.Describe, auth.Cluster, auth.ClusterName) {
		a.ErrorCode = int16(code.ClusterAuthorizationFailed)
		return a
	}
	wanted := func(p *replica.Partition) bool {
		return q.Topics == nil || slices.ContainsFunc(q.Topics, func(t wire.DescribeLogDirsRequestDescribableLogDirTopic) bool {
			return t.Topic == p.Topic() && slices.Contains(t.Partitions, p.Index())
		})
	}
	if _, asked := q.Tags.Field(tagged.SlowDisks); asked {
		a.Tags = ownTag(tagged.SlowDisks, api.replicas.SlowDisks())
	}
	if _, asked := q.Tags.Field(tagged.Services); asked && api.services != nil {
		a.Tags = ownTag(tagged.Services, api.services())
	}
	if _, asked := q.Tags.Field(tagged.Saturation); asked && api.saturated != nil {
		a.Tags = ownTag(tagged.Saturation, api.saturated())
	}
	if _, asked := q.Tags.Field(tagged.WALProblems); asked {
		a.Tags = ownTag(tagged.WALProblems, api.walProblems())
	}
	if _, asked := q.Tags.Field(tagged.DamagedLogs); asked {
		a.Tags = ownTag(tagged.DamagedLogs, api.damagedLogs())
	}
	if _, asked := q.Tags.Field(tagged.Scrubs); asked {
		a.Tags = ownTag(tagged.Scrubs, api.scrubs())
	}
	_, dirt := q.Tags.Field(tagged.Dirt)
	_, deleted := q.Tags.Field(tagged.DeletedTopics)
	all := api.replicas.All()
	for _, dir := range api.dirs {
		r := wire.DescribeLogDirsResponseDescribeLogDirsResult{LogDir: dir.Path(), TotalBytes: -1, UsableBytes: -1}
		if dir.Err() != nil {
			r.ErrorCode = int16(code.KafkaStorageError)
			a.Results = append(a.Results, r)
			continue
		}
		r.TotalBytes, r.UsableBytes = dir.Usage()
		if deleted {
			r.Tags = api.deletedIn(dir)
		}
		for _, p := range all {
			future, lag, size, moving := api.replicas.Moving(p)
			moving = moving && future == dir
			if p.Directory() != wire.UUID(dir.Meta().DirectoryID) && !moving || !wanted(p) {
				continue
			}
			if n := len(r.Topics); n == 0 || r.Topics[n-1].Name != p.Topic() {
				r.Topics = append(r.Topics, wire.DescribeLogDirsResponseDescribeLogDirsTopic{Name: p.Topic()})
			}
			t := &r.Topics[len(r.Topics)-1]
			if moving {
				t.Partitions = append(t.Partitions, wire.DescribeLogDirsResponseDescribeLogDirsPartition{PartitionIndex: p.Index(), PartitionSize: size, OffsetLag: lag, IsFutureKey: true})
				continue
			}
			d := wire.DescribeLogDirsResponseDescribeLogDirsPartition{PartitionIndex: p.Index(), PartitionSize: p.Log().Size(), OffsetLag: max(0, p.HighWatermark()-p.Log().Bounds().End)}
			if dirt && p.Log().Options().Compact {
				d.Tags = dirtOf(p.Log())
			}
			t.Partitions = append(t.Partitions, d)
		}
		a.Results = append(a.Results, r)
	}
	return a
}

// walProblems describes what is wrong with the volumes in klamm.wal.dirs.
func (api *clusterAPIs) walProblems() (problems []saturation.WALProblem) {
	for _, dir := range api.dirs {
		if problem := dir.WALProblem(); problem != "" {
			problems = append(problems, saturation.WALProblem{Text: problem, Hung: dir.AbandonedWAL() == nil})
		}
	}
	return problems
}
