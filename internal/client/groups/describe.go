// Package groups describes consumer groups and streams groups with their lag, and moves their offsets.
package groups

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
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// Description describes a group.
type Description struct {
	Group        string   `json:"group"`
	State        string   `json:"state"`
	Type         string   `json:"type"`          // classic, consumer (KIP-848) or streams (KIP-1071)
	ProtocolType string   `json:"protocol_type"` // of classic groups: consumer, connect and others
	Protocol     string   `json:"protocol"`      // the assignor
	Coordinator  int32    `json:"coordinator"`
	Lag          int64    `json:"lag"`         // records after the committed offsets
	LagSeconds   *float64 `json:"lag_seconds"` // age of the oldest unread record; null if unknown
	Members      []Member `json:"members"`
	Offsets      []Offset `json:"offsets"`
	// Unknown names the partitions that have no leader, as orders/3. The lag leaves them out.
	Unknown []string `json:"unknown_partitions,omitempty"`
	// Query is the id of the SQL query that runs as this group, if any.
	Query string `json:"query,omitempty"`
	// Topology is what the application of a streams group consists of.
	Topology []Subtopology `json:"topology,omitempty"`

	// These are for Kafka's own tools.
	Broker      kgo.BrokerMetadata `json:"-"` // the coordinator
	Epoch       *int32             `json:"-"` // only for groups of the type consumer
	TargetEpoch *int32             `json:"-"`
}

// Member is one member of a group.
type Member struct {
	MemberID   string       `json:"member_id"`
	InstanceID *string      `json:"instance_id"`
	ClientID   string       `json:"client_id"`
	Host       string       `json:"host"`
	Partitions int          `json:"partitions"`
	Assigned   []Assignment `json:"assigned"`
	Epoch      *int32       `json:"member_epoch,omitempty"` // only for groups of the types consumer and streams
	Tasks      *Tasks       `json:"tasks,omitempty"`        // only for groups of the type streams
	Target     []Assignment `json:"-"`                      // the assignment after the current rebalance
	Upgraded   *bool        `json:"-"`                      // whether it uses the new protocol; nil if unknown
}

// Assignment is the partitions of a topic that a member reads.
type Assignment struct {
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
}

// Offset is the state of a group in one partition.
type Offset struct {
	Topic      string        `json:"topic"`
	Partition  int32         `json:"partition"`
	Committed  int64         `json:"committed_offset"` // -1 if there is none
	Start      int64         `json:"start_offset"`     // -1 if unknown
	End        int64         `json:"end_offset"`       // -1 if unknown
	Lag        int64         `json:"lag"`              // unread records; -1 if unknown
	LagSeconds *float64      `json:"lag_seconds"`      // age of the oldest of them; null if unknown
	Oldest     *string       `json:"oldest_unread_time"`
	Ahead      time.Duration `json:"-"` // how far that time is in the future, or 0
	MemberID   string        `json:"member_id,omitempty"`
	ClientID   string        `json:"client_id,omitempty"`
	Host       string        `json:"host,omitempty"`
	Metadata   string        `json:"metadata,omitempty"`
	Note       string        `json:"note,omitempty"`

	LeaderEpoch int32 `json:"-"` // of the committed record; -1 if unknown

	skipTo int64 // if it is not 0, there are only aborted records and markers from Committed up to it
}

// NoLeader is the Note of an Offset whose lag is unknown during an outage.
const NoLeader = "the partition has no leader"

// NoCommit is the Note of an Offset whose lag is unknown, because its member has not committed, although there are records.
const NoCommit = "no offset is committed yet"

// Checkpoint is the Note of an Offset that has no lag, because the records after it wait for their time.
const Checkpoint = "a scheduler's checkpoint, which has no lag"

// Key returns the partition.
func (o Offset) Key() Partition { return Partition{o.Topic, o.Partition} }

// Depth is how much to find out about a group.
type Depth int

const (
	WithMembers Depth = iota // state and members
	WithOffsets              // also offsets and the lag in records
	WithTimes                // also the lag in time
)

// atOnce is the greatest number of groups in one request.
const atOnce = 500

// describeAll describes groups, with a few requests for all of them. It returns the groups that exist in the order of names,
// and a failure for each other one.
func (c *cluster) describeAll(ctx context.Context, names []string, deep Depth) (pages []Description, fails []*failure.Error) {
	byName := map[string]*Description{}
	for part := range slices.Chunk(names, atOnce) {
		c.describe(ctx, part, byName, &fails)
	}
	var there, gone []string
	seen := map[string]bool{}
	for _, n := range names {
		switch p, ok := byName[n]; {
		case !ok:
			gone = append(gone, n)
		case p != nil && !seen[n]:
			there = append(there, n)
			seen[n] = true
		}
	}
	fails = append(fails, c.missing(ctx, gone)...)
	if deep >= WithOffsets {
		c.committed(ctx, there, byName, &fails)
	}
	for _, n := range there {
		if p := byName[n]; p != nil {
			p.Query = QueryOf(n)
			pages = append(pages, *p)
		}
	}
	if deep >= WithOffsets {
		if err := c.lags(ctx, pages, deep); err != nil {
			return nil, append(fails, failure.From(err))
		}
	}
	return pages, fails
}

// describe adds the state and members of groups to by. A group that failed has nil, and one that does not exist has no
// entry.
func (c *cluster) describe(ctx context.Context, names []string, by map[string]*Description, fails *[]*failure.Error) {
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
			by[n] = classicDescription(g)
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
			by[n] = consumerDescription(g)
		}
	}
	c.describeStreams(ctx, rest, by, fail)
}

// classicDescription returns the description of a classic group, without offsets.
func classicDescription(g kadm.DescribedGroup) *Description {
	p := &Description{
		Group: g.Group, State: g.State, Type: "classic", ProtocolType: g.ProtocolType, Protocol: g.Protocol, Coordinator: g.Coordinator.NodeID,
		Members: []Member{}, Offsets: []Offset{}, Broker: g.Coordinator,
	}
	for _, m := range g.Members {
		as := []Assignment{}
		if got, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range got.Topics {
				as = append(as, Assignment{t.Topic, t.Partitions})
			}
		}
		p.Members = append(p.Members, newMember(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, as))
	}
	return p
}

// consumerDescription returns the description of a group of the type consumer, without offsets.
func consumerDescription(g kadm.DescribedConsumerGroup) *Description {
	p := &Description{
		Group: g.Group, State: g.State, Type: "consumer", ProtocolType: "consumer", Protocol: g.AssignorName, Coordinator: g.Coordinator.NodeID,
		Members: []Member{}, Offsets: []Offset{}, Broker: g.Coordinator, Epoch: &g.Epoch, TargetEpoch: &g.AssignmentEpoch,
	}
	assignments := func(s kadm.TopicsSet) []Assignment {
		as := []Assignment{}
		for _, t := range s.Sorted() {
			as = append(as, Assignment{t.Topic, t.Partitions})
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
func newMember(id string, instance *string, clientID, host string, as []Assignment) Member {
	m := Member{MemberID: id, InstanceID: instance, ClientID: clientID, Host: strings.TrimPrefix(host, "/"), Assigned: as}
	slices.SortStableFunc(as, func(x, y Assignment) int { return strings.Compare(x.Topic, y.Topic) })
	for _, a := range as {
		slices.Sort(a.Partitions)
		m.Partitions += len(a.Partitions)
	}
	return m
}

// committed adds the committed offsets of groups, and partitions that members read without a committed offset.
func (c *cluster) committed(ctx context.Context, names []string, by map[string]*Description, fails *[]*failure.Error) {
	for name, fetched := range c.cl.Committed(ctx, names) {
		if fetched.Err != nil {
			by[name] = nil
			*fails = append(*fails, failure.Wrap(fetched.Err, "could not read the offsets of group %s", name))
			continue
		}
		by[name].addOffsets(fetched.Commits)
	}
}

// addOffsets combines sorted commits with the partitions of the members.
func (p *Description) addOffsets(commits []client.Commit) {
	p.Offsets = make([]Offset, 0, len(commits))
	for _, c := range commits {
		o := unknownOffset(Partition{c.Topic, c.Partition})
		o.Committed = c.Offset
		o.Metadata = c.Metadata
		o.LeaderEpoch = c.LeaderEpoch
		p.Offsets = append(p.Offsets, o)
	}

	if len(p.Members) > 0 {
		p.addOwners()
	}
}

// addOwners notes which member reads each partition, and adds the partitions that have no committed offset.
func (p *Description) addOwners() {
	rows := make(map[Partition]int, len(p.Offsets))
	for i, o := range p.Offsets {
		rows[o.Key()] = i
	}

	for _, m := range p.Members {
		for _, a := range m.Assigned {
			for _, index := range a.Partitions {
				key := Partition{a.Topic, index}
				if _, ok := rows[key]; !ok {
					rows[key] = len(p.Offsets)
					p.Offsets = append(p.Offsets, unknownOffset(key))
				}

				o := &p.Offsets[rows[key]]
				o.MemberID, o.ClientID, o.Host = m.MemberID, m.ClientID, m.Host
			}
		}
	}

	slices.SortFunc(p.Offsets, func(x, y Offset) int { return x.Key().compare(y.Key()) })
}

// unknownOffset returns the state of a partition about which nothing is known yet.
func unknownOffset(p Partition) Offset {
	return Offset{Topic: p.Topic, Partition: p.Index, Committed: -1, Start: -1, End: -1, Lag: -1, LeaderEpoch: -1}
}

// Measure adds the ranges of the logs and the lag to descriptions that have only committed offsets.
func Measure(ctx context.Context, cl *client.Client, described []Description, deep Depth) error {
	return (&cluster{cl: cl}).lags(ctx, described, deep)
}

// lags adds the lag of groups.
func (c *cluster) lags(ctx context.Context, pages []Description, deep Depth) error {
	all := map[Partition]bool{}
	for _, p := range pages {
		for _, o := range p.Offsets {
			all[o.Key()] = true
		}
	}
	keys := sortedKeys(all)
	if err := c.know(ctx, topicsOf(keys)); err != nil {
		return err
	}
	starts, ends := c.bounds(ctx, keys)
	for i := range pages {
		for j := range pages[i].Offsets {
			o := &pages[i].Offsets[j]
			start, ok := starts[o.Key()]
			end, too := ends[o.Key()]
			_, exists := c.leader(o.Key())
			o.place(start.offset, end.offset, ok && too, exists)
			if o.Lag >= 0 && pages[i].Group == delay.Group(o.Topic) {
				o.Lag = -1
				o.Note = Checkpoint
			}
		}
		pages[i].sum(nil, WithOffsets, c.cl.Now())
	}

	if deep >= WithTimes {
		c.addTimes(ctx, pages)
	}
	return nil
}

// AddTimes takes descriptions from WithOffsets to WithTimes, without describing the groups again.
func AddTimes(ctx context.Context, cl *client.Client, described []Description) {
	(&cluster{cl: cl}).addTimes(ctx, described)
}

func (c *cluster) addTimes(ctx context.Context, pages []Description) {
	first, complete := c.firstRecords(ctx, unreadSpans(pages), records.ReadOptions{})
	if complete && c.discountAborted(ctx, pages, first) {
		first, complete = c.firstRecords(ctx, unreadSpans(pages), records.ReadOptions{})
	}

	for i := range pages {
		if complete {
			pages[i].discountMarkers(first.time)
		}
		pages[i].sum(first.time, WithTimes, c.cl.Now())
	}
}

// unreadSpans returns what each group has not read of each partition.
func unreadSpans(pages []Description) (unread []records.Span) {
	for _, p := range pages {
		for _, o := range p.Offsets {
			if o.Lag > 0 && o.End >= 0 {
				unread = append(unread, o.spanTo(o.End))
			}
		}
	}

	return unread
}

// place adds the range of the partition's log, and the lag.
func (o *Offset) place(start, end int64, known, exists bool) {
	switch {
	case !exists:
		o.Note = "the partition does not exist any more"
		return
	case !known:
		o.Note = NoLeader
		return
	}
	o.Start, o.End = start, end
	switch {
	case o.Committed < 0 && o.MemberID != "" && end > start:
		o.Note = NoCommit
	case o.Committed < 0:
	case o.Committed > end:
		o.Lag, o.Note = 0, "out of range: after the end"
	case o.Committed < start:
		o.Lag, o.Note = end-start, "out of range: before the start"
	default:
		o.Lag = end - o.Committed
	}
}

// Next returns the offset of the oldest unread record. With WithTimes, it is after aborted records that no committed one follows.
func (o *Offset) Next() int64 { return max(o.Committed, o.Start, o.skipTo) }

// spanTo returns the unread records before end.
func (o *Offset) spanTo(end int64) records.Span {
	return records.Span{Topic: o.Topic, Partition: o.Partition, Start: o.Next(), End: end}
}

// discountMarkers sets the lag to 0 where no record is left. A consumer commits the offset after its last record, so the marker that
// ends a transaction would count as lag forever.
func (p *Description) discountMarkers(times func(Partition, int64) (int64, bool)) {
	for i := range p.Offsets {
		if o := &p.Offsets[i]; o.Lag > 0 && o.End >= 0 {
			if _, found := times(o.Key(), o.Next()); !found {
				o.Lag = 0
			}
		}
	}
}

// sum adds up the lag of all partitions. times returns the timestamps of records.
func (p *Description) sum(times func(Partition, int64) (int64, bool), deep Depth, now time.Time) {
	p.Lag, p.Unknown = 0, nil
	all := true
	var most *float64
	for i := range p.Offsets {
		o := &p.Offsets[i]
		p.Lag += max(o.Lag, 0)
		if o.Note == NoLeader {
			p.Unknown = append(p.Unknown, fmt.Sprintf("%s/%d", o.Topic, o.Partition))
		}
		if deep < WithTimes || o.Lag < 0 {
			continue
		}
		seconds := 0.0
		if o.Lag > 0 {
			ms, ok := times(o.Key(), o.Next())
			if !ok {
				all = false
				continue
			}
			text := humanize.Time(ms)
			o.Oldest = &text
			o.Ahead = max(time.UnixMilli(ms).Sub(now), 0)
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
			f = &failure.Error{Code: failure.CodeNotHere, What: fmt.Sprintf("group %s is a share group", n), Why: "share groups have commands of their own", Try: "klamm share describe " + humanize.Quote(n)}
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

// DescribeAll is like Describe, and describes all groups if names is empty. Groups that are deleted in the meantime are not
// failures then.
func DescribeAll(ctx context.Context, cl *client.Client, names []string, deep Depth) ([]Description, []*failure.Error, error) {
	c := &cluster{cl: cl}
	if len(names) > 0 {
		pages, fails := c.describeAll(ctx, names, deep)
		return pages, fails, nil
	}
	rows, some, err := List(ctx, c.cl)
	if err != nil {
		return nil, nil, failure.Wrap(err, "could not list the groups")
	}
	for _, r := range rows {
		if describable(r.Type) {
			names = append(names, r.Group)
		}
	}
	pages, fails := c.describeAll(ctx, names, deep)
	fails = slices.DeleteFunc(fails, func(f *failure.Error) bool { return f.Code == failure.CodeNotFound })
	if some != nil {
		fails = append(fails, Incomplete(some))
	}
	return pages, fails, nil
}

// Incomplete returns the failure for a list that lacks groups. some is what List has returned.
func Incomplete(some error) *failure.Error {
	return &failure.Error{
		Code: failure.CodePartly,
		What: "some groups may be missing",
		Why:  some.Error(),
		Try:  "klamm cluster health",
	}
}

// Summary is a group in a list.
type Summary struct {
	Group        string   `json:"group"`
	State        string   `json:"state"`
	Type         string   `json:"type"` // classic, consumer, share or streams; empty if unknown
	ProtocolType string   `json:"protocol_type"`
	Coordinator  int32    `json:"coordinator"`
	Members      *int     `json:"members"` // null unless the type is classic or consumer
	Lag          *int64   `json:"lag"`     // records; null like members
	LagSeconds   *float64 `json:"lag_seconds"`
	// Unknown and Query are as in Description.
	Unknown []string `json:"unknown_partitions,omitempty"`
	Query   string   `json:"query,omitempty"`
}

// List asks every broker for its groups. some says why the list is incomplete, if it is.
func List(ctx context.Context, cl *client.Client) (rows []Summary, some, err error) {
	rows, err = client.Persist(ctx, cl, func() (rows []Summary, err error) {
		rows, some, err = listOnce(ctx, cl)
		return rows, err
	})
	return rows, some, err
}

func listOnce(ctx context.Context, cl *client.Client) (rows []Summary, some, err error) {
	var first error
	answered := false
	for _, shard := range cl.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		err := shard.Err
		if err == nil {
			err = kerr.ErrorForCode(shard.Resp.(*kmsg.ListGroupsResponse).ErrorCode)
		}
		if err != nil {
			first = cmp.Or(first, err)
			some = cmp.Or(some, fmt.Errorf("broker %d does not list its groups: %w", shard.Meta.NodeID, err))
			continue
		}
		answered = true
		for _, g := range shard.Resp.(*kmsg.ListGroupsResponse).Groups {
			rows = append(rows, Summary{
				Group: g.Group, State: g.GroupState, Type: strings.ToLower(g.GroupType), ProtocolType: g.ProtocolType,
				Coordinator: shard.Meta.NodeID, Query: QueryOf(g.Group),
			})
		}
	}
	if !answered && first != nil {
		return nil, nil, first
	}
	if some == nil {
		some = cl.MissingCoordinators(ctx, offsetsTopic)
	}
	slices.SortStableFunc(rows, func(x, y Summary) int { return strings.Compare(x.Group, y.Group) })
	return slices.CompactFunc(rows, func(x, y Summary) bool { return x.Group == y.Group }), some, nil
}

// NoneListed is what a list without groups says if List has found that it is incomplete.
const NoneListed = "no groups could be listed; see klamm cluster health"

// Undescribed returns a sentence that names the groups whose lag is unknown after SetLags, or "".
func Undescribed(rows []Summary) string {
	var names []string
	for _, g := range rows {
		if g.Lag == nil {
			names = append(names, g.Group)
		}
	}
	if len(names) == 0 {
		return ""
	}

	return fmt.Sprintf("the lag of %s is unknown: %s", humanize.Count(len(names), "group"), humanize.Some(names, 3, "and others"))
}

// AddLags adds members and lag, which only some formats show.
func AddLags(ctx context.Context, cl *client.Client, rows []Summary) {
	var names []string
	for _, r := range rows {
		if describable(r.Type) {
			names = append(names, r.Group)
		}
	}
	pages, _ := Describe(ctx, cl, names, WithTimes) // a group that is gone by now has a dash
	SetLags(rows, pages)
}

// SetLags copies members and lag from descriptions to the rows of the same groups.
func SetLags(rows []Summary, pages []Description) {
	by := map[string]Description{}
	for _, p := range pages {
		by[p.Group] = p
	}
	for i := range rows {
		if p, ok := by[rows[i].Group]; ok {
			n := len(p.Members)
			rows[i].Members, rows[i].Lag, rows[i].LagSeconds = &n, &p.Lag, p.LagSeconds
			rows[i].Unknown = p.Unknown
		}
	}
}

// Lag is the lag of a group.
type Lag struct {
	Group      string     `json:"group"`
	State      string     `json:"state"`
	Members    int        `json:"members"`
	Lag        int64      `json:"lag"`         // records
	LagSeconds *float64   `json:"lag_seconds"` // age of the oldest unread record; null if unknown
	Topics     []TopicLag `json:"topics"`
	Unknown    []string   `json:"unknown_partitions,omitempty"` // as in Description
}

// TopicLag is the lag of a group in a topic.
type TopicLag struct {
	Topic      string   `json:"topic"`
	Lag        int64    `json:"lag"`
	LagSeconds *float64 `json:"lag_seconds"`
	Partitions []Offset `json:"partitions"`
}

// LagOf sums up a description by topic.
func LagOf(p Description) Lag {
	b := Lag{Group: p.Group, State: p.State, Members: len(p.Members), Lag: p.Lag, LagSeconds: p.LagSeconds, Topics: []TopicLag{}}
	b.Unknown = p.Unknown
	for _, o := range p.Offsets {
		if n := len(b.Topics); n == 0 || b.Topics[n-1].Topic != o.Topic {
			b.Topics = append(b.Topics, TopicLag{Topic: o.Topic})
		}
		t := &b.Topics[len(b.Topics)-1]
		t.Lag += max(o.Lag, 0)
		t.Partitions = append(t.Partitions, o)
	}
	for i := range b.Topics {
		b.Topics[i].seconds()
	}
	return b
}

// Note says which partitions the lag leaves out or counts in a special way, or returns "".
func (t TopicLag) Note() string {
	var offline, uncommitted []int32
	var strange, unread int64
	for _, o := range t.Partitions {
		switch o.Note {
		case "":
		case Checkpoint:
			return Checkpoint
		case NoLeader:
			offline = append(offline, o.Partition)
		case NoCommit:
			uncommitted = append(uncommitted, o.Partition)
			unread += o.End - o.Start
		default:
			strange++
		}
	}

	var notes []string
	if len(offline) > 0 {
		notes = append(notes, fmt.Sprintf("the lag leaves out %s, which %s no leader",
			humanize.Numbered("partition", offline), humanize.Pick(len(offline), "has", "have")))
	}
	if len(uncommitted) > 0 {
		notes = append(notes, fmt.Sprintf("the lag leaves out up to %s in %s, where %s",
			humanize.Count(unread, "record"), humanize.Numbered("partition", uncommitted), NoCommit))
	}
	if strange > 0 {
		notes = append(notes, humanize.Count(strange, "partition")+humanize.Pick(int(strange), " is",
			" are")+" out of range or deleted")
	}
	return strings.Join(notes, "; ")
}

// seconds sets the greatest lag in time of all partitions, or nil if one of them is unknown.
func (t *TopicLag) seconds() {
	for _, o := range t.Partitions {
		switch {
		case o.Lag < 0:
		case o.LagSeconds == nil:
			t.LagSeconds = nil
			return
		case t.LagSeconds == nil || *o.LagSeconds > *t.LagSeconds:
			t.LagSeconds = o.LagSeconds
		}
	}
}

// Describe returns the groups that exist in the order of names, and a failure for each other one.
func Describe(ctx context.Context, cl *client.Client, names []string, deep Depth) ([]Description, []*failure.Error) {
	return (&cluster{cl: cl}).describeAll(ctx, names, deep)
}

// Matches reports whether word is in want, ignoring case, or want is empty.
func Matches(want []string, word string) bool {
	return len(want) == 0 || slices.ContainsFunc(want, func(w string) bool { return strings.EqualFold(w, word) })
}
