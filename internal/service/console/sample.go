package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/client/topics"
)

// furthestBehind is how many groups the overview lists.
const furthestBehind = 5

// point is what the charts show of a sample. A negative number is unknown.
type point struct {
	Time int64 `json:"time"` // in ms since 1970
	// Interval is about how long before this point the previous one was due, in ms. It is 0 unless the point is in a history.
	Interval int64 `json:"interval"`
	// Written is the sum of the end offsets of Counted partitions. Two sums give a rate only if they count as many.
	Written int64 `json:"written"`
	Counted int   `json:"counted"`
	Bytes   int64 `json:"bytes"` // of all replicas
	Lag     int64 `json:"lag"`
}

// sample is the part of the cluster that the user may describe, at one moment.
type sample struct {
	point
	Nodes      int              `json:"nodes"` // with those that are down
	Down       int              `json:"down"`
	Topics     int              `json:"topics"`
	Partitions int              `json:"partitions"`
	Internal   int              `json:"internal_partitions"` // of the topics that Topics leaves out
	Groups     int              `json:"groups"`
	Behind     []groups.Summary `json:"behind"`
	// GroupsUnknown says that groups or their lags are missing.
	GroupsUnknown bool `json:"groups_unknown"`
	// Notes say what the numbers leave out.
	Notes []string `json:"notes"`
}

func takeSample(ctx context.Context, cl *client.Client) (sample, error) {
	cluster, err := health.Describe(ctx, cl, true)
	if err != nil {
		return sample{}, err
	}

	s := sample{Nodes: len(cluster.Members), Down: len(cluster.Down()), Behind: []groups.Summary{}}
	notes := make([]string, 3)
	var asking sync.WaitGroup
	asking.Go(func() { notes[0] = s.addOffsets(ctx, cl, cluster) })
	asking.Go(func() { notes[1] = s.addGroups(ctx, cl) })
	asking.Go(func() { notes[2] = s.addBytes(ctx, cl, cluster) })
	asking.Wait()

	s.Notes = slices.DeleteFunc(notes, func(note string) bool { return note == "" })
	return s, nil
}

func (s *sample) addOffsets(ctx context.Context, cl *client.Client, cluster *health.Cluster) (note string) {
	details := slices.DeleteFunc(cluster.Topics.Sorted(), isHidden)
	for _, t := range details {
		s.Partitions += len(t.Partitions)
	}
	s.Internal = len(topics.All(cluster.Topics)) - s.Partitions

	if len(details) > 0 { // no topics would mean all
		ends, _ := topics.ListOffsets(ctx, cl, details, topics.AtEnd)
		for _, end := range ends {
			s.Written += end.Offset
		}
		s.Counted = len(ends)
	}
	s.Topics, s.Time = len(details), cl.Now().UnixMilli()

	if s.Counted < s.Partitions {
		return fmt.Sprintf("the rate leaves out %s that could not be read", humanize.Count(s.Partitions-s.Counted, "partition"))
	}
	return ""
}

func (s *sample) addBytes(ctx context.Context, cl *client.Client, cluster *health.Cluster) (note string) {
	nodes := cluster.Nodes(health.LogDirs(ctx, cl))
	var silent []int32
	for _, n := range nodes {
		s.Bytes += client.Deref(n.Bytes)
		if n.Bytes == nil {
			silent = append(silent, n.ID)
		}
	}

	switch len(silent) {
	case len(nodes): // the user may not see the sizes
		s.Bytes = -1
	case 0:
	default:
		return "the size leaves out " + humanize.Numbered("node", silent)
	}
	return ""
}

func (s *sample) addGroups(ctx context.Context, cl *client.Client) (note string) {
	rows, some, err := groups.List(ctx, cl)
	if err != nil {
		s.Lag, s.GroupsUnknown = -1, true
		return "the groups could not be listed: " + err.Error()
	}

	described := shares.DescribeAny(ctx, cl, rows, groups.WithOffsets)
	slices.SortStableFunc(described, func(x, y groups.Description) int { return cmp.Compare(y.Lag, x.Lag) })

	// Reading times also finds the groups that have only transaction markers left.
	groups.AddTimes(ctx, cl, described[:min(len(described), 4*furthestBehind)])
	groups.SetLags(rows, described)
	slices.SortStableFunc(rows, func(x, y groups.Summary) int { return byLag(y, x) })

	s.Groups = len(rows)
	for _, g := range rows {
		s.Lag += client.Deref(g.Lag)
		if len(g.Unknown) > 0 {
			note = "the lag leaves out partitions without a leader"
		}
		if (client.Deref(g.Lag) > 0 || len(g.Unknown) > 0) && len(s.Behind) < furthestBehind {
			s.Behind = append(s.Behind, g)
		}
	}

	if unknown := groups.Undescribed(rows); unknown != "" {
		note, s.GroupsUnknown = unknown, true
	}
	if some != nil {
		note, s.GroupsUnknown = missingNote("groups", some), true
	}
	if s.GroupsUnknown && s.Lag == 0 { // that would look as if all were well
		s.Lag = -1
	}
	return note
}
