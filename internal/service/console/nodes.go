package console

import (
	"math"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/nodes"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/client/settings"
)

func nodeRoutes() []route {
	return []route{
		{"GET /nodes", reads, listNodes},
		{"GET /nodes/placement", reads, listPlacement},
		{"GET /node", reads, describeNode},
		{"GET /node/partitions", reads, listNodePartitions},
		{"GET /node/config", reads, listNodeConfig},
		{"GET /node/drain", reads, previewDrain},
		{"POST /node/drain", changes, drainNode},
		{"POST /node/undrain", changes, undrainNode},
		{"GET /moves", reads, listMoves},
		{"POST /moves/cancel", changes, cancelMoves},
		{"GET /moves/limits", reads, listLimits},
		{"POST /moves/unthrottle", changes, removeLimits},
	}
}

// nodeID returns the parameter id.
func nodeID(q *request) (int32, error) {
	id, err := q.number("id", -1)
	if err != nil || id < 0 || id > math.MaxInt32 {
		return 0, failure.NotFound("node", q.query.Get("id"), "klamm node list")
	}
	return int32(id), nil
}

// describeWithMoves describes the cluster so that the replicas that moves are adding do not count as out of sync.
func describeWithMoves(q *request) (*health.Cluster, error) {
	cluster, err := health.Describe(q.ctx, q.client, true)
	if err != nil {
		return nil, err
	}

	cluster.AskMoves(q.ctx, q.client)
	return cluster, nil
}

func listNodes(q *request) (any, error) {
	type row struct {
		health.Node
		Dirs     []nodes.LogDir `json:"log_dirs"`
		Cordoned bool           `json:"cordoned"`
	}
	cluster, err := describeWithMoves(q)
	if err != nil {
		return nil, err
	}

	dirs := health.LogDirs(q.ctx, q.client)
	cordoned, notes := closedNodes(q, cluster.Answering())
	rows := []row{}
	for _, n := range cluster.Nodes(dirs) {
		rows = append(rows, row{n, nodes.LogDirs(dirs[n.ID]), cordoned[n.ID]})
	}
	return partialList{list{rows, len(rows)}, notes}, nil
}

func listPlacement(q *request) (any, error) {
	cluster, err := describeWithMoves(q)
	if err != nil {
		return nil, err
	}
	all := slices.DeleteFunc(cluster.Topics.Sorted(), func(t kadm.TopicDetail) bool { return !q.matches(t.Topic) })
	page, err := paginate(q, all)
	if err != nil {
		return nil, err
	}
	type row struct {
		Topic      string        `json:"topic"`
		Partitions int           `json:"partitions"`
		Nodes      []health.Node `json:"nodes"` // with the counts of this topic alone
	}
	rows := []row{}
	for _, t := range page {
		cluster.Topics = kadm.TopicDetails{t.Topic: t}
		rows = append(rows, row{t.Topic, len(t.Partitions), cluster.Nodes(nil)})
	}
	return list{rows, len(all)}, nil
}

func describeNode(q *request) (any, error) {
	id, err := nodeID(q)
	if err != nil {
		return nil, err
	}
	cluster, err := health.Describe(q.ctx, q.client, true)
	if err != nil {
		return nil, err
	}
	found, fails := nodes.Describe(q.ctx, q.client, cluster, []int32{id})
	if len(fails) > 0 {
		return nil, fails[0]
	}
	page := struct {
		nodes.Details
		Cordoned   bool   `json:"cordoned"`
		Unanswered string `json:"unanswered"`
		// Leaderless counts its partitions that have no leader.
		Leaderless int `json:"leaderless_partitions"`
	}{Details: found[0]}

	var active []int32
	if err := found[0].Unanswered; err != nil {
		page.Unanswered = health.ErrorText(err)
	} else if !page.Fenced {
		active = []int32{id}
	}
	cordoned, notes := closedNodes(q, active)
	page.Cordoned = cordoned[id]
	page.Notes = notes // the others are about the configuration, which has its own request

	cluster.Topics.EachPartition(func(p kadm.PartitionDetail) {
		if p.Leader < 0 && slices.Contains(p.Replicas, id) {
			page.Leaderless++
		}
	})
	return page, nil
}

func listNodePartitions(q *request) (any, error) {
	id, err := nodeID(q)
	if err != nil {
		return nil, err
	}
	cluster, err := describeWithMoves(q)
	if err != nil {
		return nil, err
	}

	var all []reassign.Partition
	problems := q.query.Has("problems")
	for _, t := range cluster.Topics.Sorted() {
		if !q.matches(t.Topic) {
			continue
		}
		for _, p := range t.Partitions.Sorted() {
			if !slices.Contains(p.Replicas, id) {
				continue
			}

			row := reassign.NewPartition(p)
			if row.State == reassign.StateOutOfSync && len(cluster.Lagging(p)) == 0 {
				row.State = reassign.StateMoving
			}
			if !problems || row.State != reassign.StateOK {
				all = append(all, row)
			}
		}
	}
	page, err := paginate(q, all)
	return list{page, len(all)}, err
}

func listNodeConfig(q *request) (any, error) {
	id, err := nodeID(q)
	if err != nil {
		return nil, err
	}
	name := strconv.Itoa(int(id))
	of := settings.Describe(q.ctx, q.client, settings.Query{Kind: kmsg.ConfigResourceTypeBroker, Names: []string{name}, Documentation: true})[name]
	if f := of.Failure("could not read the configuration of node %d", id); f != nil {
		return nil, f
	}
	type row struct {
		settings.Row
		From string `json:"from"`
	}
	var all []row
	for _, r := range of.Rows {
		if (q.query.Has("all") || !r.IsDefault()) && q.matches(r.Key) {
			all = append(all, row{r, r.FromText()})
		}
	}
	page, err := paginate(q, all)
	return list{page, len(all)}, err
}
