package console

import (
	"cmp"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/client/topics"
)

const (
	// minFreePercent is the default of klamm cluster health.
	minFreePercent = 5
	// furthestBehind is how many groups the overview lists.
	furthestBehind = 5
)

func overviewRoutes() []route {
	return []route{
		{"GET /health", reads, checkHealth},
		{"GET /sample", reads, takeSample},
	}
}

func checkHealth(q *request) (any, error) {
	o := q.console.o
	return health.Check(q.ctx, q.client, health.Options{
		MinFree:  minFreePercent,
		Services: health.NamedServices{Registry: o.Registry, Connect: o.ConnectURL, SQL: o.SQLURL},
	})
}

// sample is the part of the cluster that the user may describe, at one moment. The page makes charts of consecutive samples.
type sample struct {
	Time       int64 `json:"time"` // in ms since 1970
	Nodes      int   `json:"nodes"`
	Topics     int   `json:"topics"`
	Partitions int   `json:"partitions"`
	Groups     int   `json:"groups"`
	// Written is the sum of the end offsets. It, Bytes and Lag are null if a part is missing, which would look like a change.
	Written *int64           `json:"written"`
	Bytes   *int64           `json:"bytes"` // of all replicas
	Lag     *int64           `json:"lag"`
	Behind  []groups.Summary `json:"behind"`
}

func takeSample(q *request) (any, error) {
	cluster, err := health.Describe(q.ctx, q.client, true)
	if err != nil {
		return nil, err
	}
	s := sample{Nodes: len(cluster.Active()), Behind: []groups.Summary{}}
	var wg sync.WaitGroup
	wg.Go(func() { s.addOffsets(q, cluster) })
	wg.Go(func() { s.addBytes(q, cluster) })
	wg.Go(func() { s.addGroups(q) })
	wg.Wait()
	return s, nil
}

func (s *sample) addOffsets(q *request, cluster *health.Cluster) {
	details := slices.DeleteFunc(cluster.Topics.Sorted(), isHidden)
	for _, t := range details {
		s.Partitions += len(t.Partitions)
	}
	ends, err := topics.ListOffsets(q.ctx, q.client, details, topics.AtEnd)
	s.Topics, s.Time = len(details), q.client.Now().UnixMilli()
	if err == nil && len(ends) == s.Partitions {
		s.Written = new(int64)
		for _, end := range ends {
			*s.Written += end.Offset
		}
	}
}

func (s *sample) addBytes(q *request, cluster *health.Cluster) {
	var sum int64
	for _, n := range cluster.Nodes(health.LogDirs(q.ctx, q.client)) {
		if n.Bytes == nil {
			return
		}
		sum += *n.Bytes
	}
	s.Bytes = &sum
}

func (s *sample) addGroups(q *request) {
	rows, partly, err := groups.List(q.ctx, q.client)
	described := shares.DescribeAny(q.ctx, q.client, rows, groups.WithOffsets)
	slices.SortStableFunc(described, func(x, y groups.Description) int { return cmp.Compare(y.Lag, x.Lag) })

	// Reading times also finds the groups that have only transaction markers left.
	groups.AddTimes(q.ctx, q.client, described[:min(len(described), 4*furthestBehind)])
	groups.SetLags(rows, described)
	slices.SortStableFunc(rows, func(x, y groups.Summary) int { return byLag(y, x) })

	var sum int64
	for _, g := range rows {
		if sum += client.Deref(g.Lag); client.Deref(g.Lag) > 0 && len(s.Behind) < furthestBehind {
			s.Behind = append(s.Behind, g)
		}
	}
	if s.Groups = len(rows); err == nil && partly == nil {
		s.Lag = &sum
	}
}
