package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/records"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// page describes a group.
type page struct {
	Group        string   `json:"group"`
	State        string   `json:"state"`
	Type         string   `json:"type"`          // classic, consumer (KIP-848) or streams (KIP-1071)
	ProtocolType string   `json:"protocol_type"` // of classic groups: consumer, connect and others
	Protocol     string   `json:"protocol"`      // the assignor
	Coordinator  int32    `json:"coordinator"`
	Lag          int64    `json:"lag"`         // records after the committed offsets
	LagSeconds   *float64 `json:"lag_seconds"` // age of the oldest unread record; null if unknown
	Members      []member `json:"members"`
	Offsets      []offset `json:"offsets"`
	// Topology is what the application of a streams group consists of.
	Topology []subtopology `json:"topology,omitempty"`

	// These are for Kafka's own tools.
	Broker      kgo.BrokerMetadata `json:"-"` // the coordinator
	Epoch       *int32             `json:"-"` // only for groups of the type consumer
	TargetEpoch *int32             `json:"-"`
}

// member is one member of a group.
type member struct {
	MemberID   string       `json:"member_id"`
	InstanceID *string      `json:"instance_id"`
	ClientID   string       `json:"client_id"`
	Host       string       `json:"host"`
	Partitions int          `json:"partitions"`
	Assigned   []assignment `json:"assigned"`
	Epoch      *int32       `json:"member_epoch,omitempty"` // only for groups of the types consumer and streams
	Tasks      *tasks       `json:"tasks,omitempty"`        // only for groups of the type streams
	Target     []assignment `json:"-"`                      // the assignment after the current rebalance
	Upgraded   *bool        `json:"-"`                      // whether it uses the new protocol; nil if unknown
}

// assignment is the partitions of a topic that a member reads.
type assignment struct {
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
}

// offset is the state of a group in one partition.
type offset struct {
	Topic      string   `json:"topic"`
	Partition  int32    `json:"partition"`
	Committed  int64    `json:"committed_offset"` // -1 if there is none
	Start      int64    `json:"start_offset"`     // -1 if unknown
	End        int64    `json:"end_offset"`       // -1 if unknown
	Lag        int64    `json:"lag"`              // unread records; -1 if unknown
	LagSeconds *float64 `json:"lag_seconds"`      // age of the oldest of them; null if unknown
	Oldest     *string  `json:"oldest_unread_time"`
	MemberID   string   `json:"member_id,omitempty"`
	ClientID   string   `json:"client_id,omitempty"`
	Host       string   `json:"host,omitempty"`
	Metadata   string   `json:"metadata,omitempty"`
	Note       string   `json:"note,omitempty"`

	LeaderEpoch int32 `json:"-"` // of the committed record; -1 if unknown
}

// key returns the partition.
func (o offset) key() partition { return partition{o.Topic, o.Partition} }

// depth is how much to find out about a group.
type depth int

const (
	memberDepth depth = iota // state and members
	offsetDepth              // also offsets and the lag in records
	timeDepth                // also the lag in time
)

// atOnce is the greatest number of groups in one request.
const atOnce = 500

// survey describes groups, with a few requests for all of them. It returns the groups that exist in the order of names,
// and a failure for each other one.
func (c *cluster) survey(ctx context.Context, a *app.App, names []string, deep depth) (pages []page, fails []*failure.Error) {
	byName := map[string]*page{}
	for part := range slices.Chunk(names, atOnce) {
		c.describe(ctx, part, byName, &fails)
	}
	var there, gone []string
	for _, n := range names {
		switch p, ok := byName[n]; {
		case !ok:
			gone = append(gone, n)
		case p != nil && !slices.Contains(there, n):
			there = append(there, n)
		}
	}
	fails = append(fails, c.missing(ctx, gone)...)
	if deep >= offsetDepth {
		c.committed(ctx, there, byName, &fails)
	}
	for _, n := range there {
		if p := byName[n]; p != nil {
			pages = append(pages, *p)
		}
	}
	if deep >= offsetDepth {
		if err := c.lags(ctx, a, pages, deep); err != nil {
			return nil, append(fails, failure.From(err))
		}
	}
	return pages, fails
}

// describe adds the state and members of groups to by. A group that failed has nil, and one that does not exist has no
// entry.
func (c *cluster) describe(ctx context.Context, names []string, by map[string]*page, fails *[]*failure.Error) {
	fail := func(name string, err error) {
		by[name] = nil
		*fails = append(*fails, failure.Wrap(err, "could not describe group %s", name))
	}
	// A copy, because the client library overwrites the slice.
	classic, err := c.cl.Admin.DescribeGroups(ctx, slices.Clone(names)...)
	var others []string
	for _, n := range names {
		g, ok := classic[n]
		switch {
		case !ok:
			fail(n, cmp.Or(err, error(kerr.CoordinatorNotAvailable)))
		case errors.Is(g.Err, kerr.GroupIDNotFound), g.Err == nil && g.State == "Dead":
			others = append(others, n)
		case g.Err != nil:
			fail(n, g.Err)
		default:
			by[n] = classicPage(g)
		}
	}
	if len(others) == 0 {
		return
	}
	consumer, err := c.cl.Admin.DescribeConsumerGroups(ctx, slices.Clone(others)...)
	var rest []string
	for _, n := range others {
		g, ok := consumer[n]
		switch {
		// A broker that does not support this request has no such groups.
		case !ok && err != nil && !errors.Is(err, kerr.UnsupportedVersion) && !strings.Contains(err.Error(), "unsupported") && !strings.Contains(err.Error(), "too old"):
			fail(n, err)
		case !ok, errors.Is(g.Err, kerr.GroupIDNotFound), g.Err == nil && g.State == "Dead", errors.Is(g.Err, kerr.UnsupportedVersion):
			rest = append(rest, n)
		case g.Err != nil:
			fail(n, g.Err)
		default:
			by[n] = consumerPage(g)
		}
	}
	c.describeStreams(ctx, rest, by, fail)
}

// classicPage returns the page of a classic group, without offsets.
func classicPage(g kadm.DescribedGroup) *page {
	p := &page{
		Group: g.Group, State: g.State, Type: "classic", ProtocolType: g.ProtocolType, Protocol: g.Protocol, Coordinator: g.Coordinator.NodeID,
		Members: []member{}, Offsets: []offset{}, Broker: g.Coordinator,
	}
	for _, m := range g.Members {
		as := []assignment{}
		if got, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range got.Topics {
				as = append(as, assignment{t.Topic, t.Partitions})
			}
		}
		p.Members = append(p.Members, newMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, as))
	}
	return p
}

// consumerPage returns the page of a group of the type consumer, without offsets.
func consumerPage(g kadm.DescribedConsumerGroup) *page {
	p := &page{
		Group: g.Group, State: g.State, Type: "consumer", ProtocolType: "consumer", Protocol: g.AssignorName, Coordinator: g.Coordinator.NodeID,
		Members: []member{}, Offsets: []offset{}, Broker: g.Coordinator, Epoch: &g.Epoch, TargetEpoch: &g.AssignmentEpoch,
	}
	assignments := func(s kadm.TopicsSet) []assignment {
		as := []assignment{}
		for _, t := range s.Sorted() {
			as = append(as, assignment{t.Topic, t.Partitions})
		}
		return as
	}
	for _, m := range g.Members {
		r := newMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, assignments(m.Assignment))
		r.Epoch, r.Target = &m.MemberEpoch, assignments(m.TargetAssignment)
		if upgraded := m.MemberType == 1; m.MemberType >= 0 {
			r.Upgraded = &upgraded
		}
		p.Members = append(p.Members, r)
	}
	return p
}

// newMember returns a member with its partitions sorted and counted.
func newMember(id string, instance *string, clientID, host string, as []assignment) member {
	m := member{MemberID: id, InstanceID: instance, ClientID: clientID, Host: strings.TrimPrefix(host, "/"), Assigned: as}
	client.Sort(as, func(x, y assignment) int { return strings.Compare(x.Topic, y.Topic) })
	for _, a := range as {
		slices.Sort(a.Partitions)
		m.Partitions += len(a.Partitions)
	}
	return m
}

// committed adds the committed offsets of groups, and partitions that members read without a committed offset.
func (c *cluster) committed(ctx context.Context, names []string, by map[string]*page, fails *[]*failure.Error) {
	for part := range slices.Chunk(names, atOnce) {
		got := c.cl.Admin.FetchManyOffsets(ctx, slices.Clone(part)...)
		for _, n := range part {
			res, ok := got[n]
			err := res.Err
			if !ok {
				err = kerr.CoordinatorNotAvailable
			}
			if err != nil {
				by[n] = nil
				*fails = append(*fails, failure.Wrap(err, "could not read the offsets of group %s", n))
				continue
			}
			by[n].addOffsets(res.Fetched)
		}
	}
}

// addOffsets combines committed offsets with the partitions of the members.
func (p *page) addOffsets(fetched kadm.OffsetResponses) {
	rows := map[partition]offset{}
	fetched.Each(func(o kadm.OffsetResponse) {
		if o.Err != nil || o.At < 0 {
			return
		}
		rows[partition{o.Topic, o.Partition}] = offset{
			Topic: o.Topic, Partition: o.Partition, Committed: o.At, Start: -1, End: -1, Lag: -1, Metadata: o.Metadata, LeaderEpoch: o.LeaderEpoch,
		}
	})
	for _, m := range p.Members {
		for _, a := range m.Assigned {
			for _, i := range a.Partitions {
				key := partition{a.Topic, i}
				r, ok := rows[key]
				if !ok {
					r = offset{Topic: a.Topic, Partition: i, Committed: -1, Start: -1, End: -1, Lag: -1, LeaderEpoch: -1}
				}
				r.MemberID, r.ClientID, r.Host = m.MemberID, m.ClientID, m.Host
				rows[key] = r
			}
		}
	}
	for _, key := range sortedKeys(rows) {
		p.Offsets = append(p.Offsets, rows[key])
	}
}

// lags adds the lag of groups.
func (c *cluster) lags(ctx context.Context, a *app.App, pages []page, deep depth) error {
	all := map[partition]bool{}
	for _, p := range pages {
		for _, o := range p.Offsets {
			all[o.key()] = true
		}
	}
	keys := sortedKeys(all)
	if err := c.know(ctx, topicsOf(keys)); err != nil {
		return err
	}
	starts, ends := c.bounds(ctx, keys)
	var unread []records.Span
	for i := range pages {
		for j := range pages[i].Offsets {
			o := &pages[i].Offsets[j]
			start, ok := starts[o.key()]
			end, too := ends[o.key()]
			_, exists := c.leader(o.key())
			o.place(start.offset, end.offset, ok && too, exists)
			if deep >= timeDepth && o.Lag > 0 {
				unread = append(unread, records.Span{Topic: o.Topic, Partition: o.Partition, Start: o.next(), End: o.End})
			}
		}
	}
	times := c.times(ctx, a, unread)
	for i := range pages {
		pages[i].sum(times, deep, a.Time())
	}
	return nil
}

// place adds the range of the partition's log, and the lag.
func (o *offset) place(start, end int64, known, exists bool) {
	switch {
	case !exists:
		o.Note = "the partition does not exist any more"
		return
	case !known:
		o.Note = "the partition has no leader"
		return
	}
	o.Start, o.End = start, end
	switch {
	case o.Committed < 0:
	case o.Committed > end:
		o.Lag, o.Note = 0, "out of range: after the end"
	case o.Committed < start:
		o.Lag, o.Note = end-start, "out of range: before the start"
	default:
		o.Lag = end - o.Committed
	}
}

// next returns the offset of the oldest unread record.
func (o *offset) next() int64 { return max(o.Committed, o.Start) }

// sum adds up the lag of all partitions. times returns the timestamps of records.
func (p *page) sum(times func(partition, int64) (int64, bool), deep depth, now time.Time) {
	all := true
	var most *float64
	for i := range p.Offsets {
		o := &p.Offsets[i]
		p.Lag += max(o.Lag, 0)
		if deep < timeDepth || o.Lag < 0 {
			continue
		}
		seconds := 0.0
		if o.Lag > 0 {
			ms, ok := times(o.key(), o.next())
			if !ok {
				all = false
				continue
			}
			text := humanize.Time(ms)
			o.Oldest = &text
			seconds = max(float64(now.UnixMilli()-ms)/1000, 0)
		}
		o.LagSeconds = &seconds
		if most == nil || seconds > *most {
			most = &seconds
		}
	}
	if all {
		p.LagSeconds = most
	}
}

// secondsText returns a lag in time for people, or a dash if it is unknown.
func secondsText(s *float64) string {
	if s == nil {
		return "-"
	}
	if *s == 0 {
		return "0 s"
	}
	return humanize.Duration(time.Duration(*s*1000) * time.Millisecond)
}

// missing returns the failures for groups that do not exist or have a type that this package does not support.
func (c *cluster) missing(ctx context.Context, names []string) (fails []*failure.Error) {
	if len(names) == 0 {
		return nil
	}
	rows, _, _ := List(ctx, c.cl) // only for the advice
	var known []string
	types := map[string]string{}
	for _, r := range rows {
		known = append(known, r.Group)
		types[r.Group] = r.Type
	}
	for _, n := range names {
		f := failure.Missing("group", n, "klamm group list", known)
		if t := types[n]; t != "" && !describable(t) {
			f = &failure.Error{Code: failure.CodeNotHere, What: fmt.Sprintf("group %s has the type %s", n, t), Why: "only groups of the types classic, consumer and streams are supported here", Try: "klamm group list --type " + t}
		}
		if types[n] == "share" {
			f = &failure.Error{Code: failure.CodeNotHere, What: fmt.Sprintf("group %s is a share group", n), Why: "share groups have commands of their own", Try: "klamm share describe " + n}
		}
		fails = append(fails, f)
	}
	return fails
}

// describable reports whether this package supports groups of a type. Old brokers have only classic groups and do not
// report a type.
func describable(kind string) bool {
	return kind == "" || kind == "classic" || kind == "consumer" || kind == "streams"
}

// surveyAll is like survey, and describes all groups if names is empty. Groups that are deleted in the meantime are not
// failures then.
func (c *cluster) surveyAll(ctx context.Context, a *app.App, names []string, deep depth) ([]page, []*failure.Error, error) {
	if len(names) > 0 {
		pages, fails := c.survey(ctx, a, names, deep)
		return pages, fails, nil
	}
	rows, _, err := List(ctx, c.cl)
	if err != nil {
		return nil, nil, failure.Wrap(err, "could not list the groups")
	}
	for _, r := range rows {
		if describable(r.Type) {
			names = append(names, r.Group)
		}
	}
	pages, fails := c.survey(ctx, a, names, deep)
	return pages, slices.DeleteFunc(fails, func(f *failure.Error) bool { return f.Code == failure.CodeNotFound }), nil
}
