package reassign

import (
	"context"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/balancer"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/placement"
)

// State is a cluster as a placement.Plan needs it. It has no traffic, which Kafka's protocol does not report.
type State struct {
	Brokers []placement.Broker // those that did not report their log directories are Stale
	// Partitions have the replicas that they will have after the current moves, of all topics that could be described.
	Partitions []placement.Partition
	Moving     []placement.Move // the current moves, without their sizes
	Topics     kadm.TopicDetails
	Fenced     []int32 // brokers that are registered and do not serve clients
	Addrs      map[int32]string
	Balancer   *balancer.Status
}

// Look asks the cluster for its brokers and partitions.
func Look(ctx context.Context, cl *client.Client) (*State, error) {
	meta, err := cl.Admin.Metadata(ctx)
	if err != nil {
		return nil, failure.Wrap(err, "could not describe the cluster")
	}
	moving, err := Ongoing(ctx, cl, nil)
	if err != nil {
		return nil, failure.Wrap(err, "could not list the current moves")
	}

	status, err := balancer.Describe(ctx, cl)
	if err != nil {
		return nil, err
	}

	s := &State{Topics: meta.Topics, Addrs: map[int32]string{}, Balancer: status}
	cordoned := Cordoned(ctx, cl, meta.Brokers.NodeIDs())
	for _, b := range meta.Brokers {
		closed := cordoned[b.NodeID] || status.Draining(b.NodeID)
		s.Brokers = append(s.Brokers, placement.Broker{ID: b.NodeID, Rack: client.Deref(b.Rack), Cordoned: closed})
		s.Addrs[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	s.addFenced(ctx, cl)

	// Both wait for brokers that do not answer.
	var stores *tiers.Status
	var wg sync.WaitGroup
	if status.Supported {
		wg.Go(func() { stores, _ = tiers.Describe(ctx, cl, tiers.Options{}) }) // the controller checks each move too
	}
	dirs := logDirs(ctx, cl)
	wg.Wait()

	later, err := cl.CurrentMetadata(ctx)
	if err != nil {
		return nil, failure.Wrap(err, "could not describe the cluster")
	}
	s.forgetEndedMoves(later.Topics, moving)

	s.addPartitions(moving)
	s.addSizes(dirs)
	s.addStores(stores)
	return s, nil
}

// Plan returns a plan for the cluster.
func (s *State) Plan() *placement.Plan { return placement.New(s.Brokers, s.Partitions) }

// Broker returns a broker by id.
func (s *State) Broker(id int32) (placement.Broker, bool) {
	i := slices.IndexFunc(s.Brokers, func(b placement.Broker) bool { return b.ID == id })
	if i < 0 {
		return placement.Broker{}, false
	}
	return s.Brokers[i], true
}

// CheckRoom refuses a plan that copies more to a disk than it can hold.
func CheckRoom(plan *placement.Plan) error {
	if err := plan.CheckRoom(); err != nil {
		return &failure.Error{
			Code: failure.CodeRefused, Class: failure.CodeInput, What: "the replicas do not fit", Why: err.Error(),
			Try: "another node first (klamm node add), or a shorter retention",
		}
	}
	return nil
}

// addFenced adds the brokers that Metadata leaves out. Older clusters cannot list them.
func (s *State) addFenced(ctx context.Context, cl *client.Client) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	resp, err := req.RequestWith(ctx, cl)
	if err != nil || resp.ErrorCode != 0 {
		return
	}

	for _, b := range resp.Brokers {
		if _, serves := s.Addrs[b.NodeID]; b.IsFenced && !serves {
			s.Brokers = append(s.Brokers, placement.Broker{ID: b.NodeID, Rack: client.Deref(b.Rack), Fenced: true})
			s.Fenced = append(s.Fenced, b.NodeID)
		}
	}
}

// forgetEndedMoves corrects the partitions whose move ended between the first metadata and the list of moves. They would seem to
// need both their old and their new replicas.
func (s *State) forgetEndedMoves(later kadm.TopicDetails, moving kadm.ListPartitionReassignmentsResponses) {
	for name, t := range later {
		for _, now := range t.Partitions {
			p := s.Topics[name].Partitions[now.Partition]
			_, moves := moving[name][now.Partition]
			if moves || len(now.Replicas) == 0 || len(now.Replicas) >= len(p.Replicas) {
				continue
			}

			p.Replicas = now.Replicas
			p.ISR = now.ISR
			p.Leader = now.Leader
			s.Topics[name].Partitions[now.Partition] = p
		}
	}
}

func (s *State) addPartitions(moving kadm.ListPartitionReassignmentsResponses) {
	for _, t := range s.Topics.Sorted() {
		for _, p := range t.Partitions.Sorted() {
			if len(p.Replicas) == 0 {
				continue
			}

			part := placement.Partition{Topic: t.Topic, ID: p.Partition, Replicas: p.Replicas, Leader: p.Leader}
			if now, ok := moving[t.Topic][p.Partition]; ok {
				part.Replicas = target(now)
				part.Adding = now.AddingReplicas
				part.Removing = now.RemovingReplicas
				s.Moving = append(s.Moving, placement.Move{Topic: t.Topic, ID: p.Partition, From: p.Replicas, To: part.Replicas})
			}

			for _, id := range slices.Concat(part.Replicas, part.Removing) {
				if p.Leader >= 0 && slices.Contains(p.ISR, id) {
					continue
				}
				part.OutOfSync = append(part.OutOfSync, id)
				if _, serves := s.Addrs[id]; serves && slices.Contains(p.OfflineReplicas, id) {
					part.Failed = append(part.Failed, id)
				}
			}
			s.Partitions = append(s.Partitions, part)
		}
	}
}

// addStores marks the tiered partitions, and the brokers that cannot take them. stores may be nil.
func (s *State) addStores(stores *tiers.Status) {
	if stores == nil {
		return
	}

	for i := range s.Partitions {
		s.Partitions[i].Tiered = stores.Topic(s.Partitions[i].Topic) != nil
	}
	for i := range s.Brokers {
		lacks := func(b tiers.Broker) bool { return b.ID == s.Brokers[i].ID && (b.LacksStore() || b.Differs) }
		s.Brokers[i].NoStore = slices.ContainsFunc(stores.Brokers, lacks)
	}
}

// addSizes gives the partitions their sizes and directories, and the brokers their disks.
func (s *State) addSizes(reported kadm.DescribedAllLogDirs) {
	online := map[int32][]kadm.DescribedLogDir{}
	for id, dirs := range reported {
		for _, path := range slices.Sorted(maps.Keys(dirs)) {
			if dirs[path].Err == nil {
				online[id] = append(online[id], dirs[path])
			}
		}
	}

	type dirKey struct {
		broker int32
		index  int
	}
	held := map[dirKey]int64{}
	var total int64
	for i := range s.Partitions {
		part := &s.Partitions[i]
		for _, id := range slices.Concat(part.Replicas, part.Removing) {
			index, size := locate(online[id], part)
			part.Dirs = append(part.Dirs, index)
			part.Bytes = max(part.Bytes, size)
			held[dirKey{id, index}] += size
		}
		total += part.Bytes
	}

	for i := range s.Brokers {
		b := &s.Brokers[i]
		b.Stale = !b.Fenced && len(reported[b.ID]) == 0
		for index, d := range online[b.ID] {
			b.Dirs = append(b.Dirs, dirOf(d, held[dirKey{b.ID, index}], total))
		}
	}
}

// locate returns which of a broker's directories has a partition, and its size there.
func locate(dirs []kadm.DescribedLogDir, part *placement.Partition) (index int, size int64) {
	for i, d := range dirs {
		if replica, ok := d.Topics.Lookup(part.Topic, part.ID); ok && !replica.IsFuture {
			return i, replica.Size
		}
	}
	return placement.NoDir, 0
}

// dirOf converts a directory that holds some bytes of replicas. total is the size of one copy of all partitions.
func dirOf(d kadm.DescribedLogDir, held, total int64) placement.Dir {
	dir := placement.Dir{Path: d.Dir, Cordoned: d.IsCordoned}
	dir.SetDisk(d.TotalBytes, d.UsableBytes, held, total)
	return dir
}

// logDirs asks the brokers for their log directories. Those that do not answer are missing.
func logDirs(ctx context.Context, cl *client.Client) kadm.DescribedAllLogDirs {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	all := cl.LogDirs(ctx, nil)
	return all
}
