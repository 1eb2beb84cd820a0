// Package shares describes share groups, and the records that they have not finished.
package shares

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// Description describes a share group.
type Description struct {
	Group       string   `json:"group"`
	State       string   `json:"state"`
	Assignor    string   `json:"assignor"`
	Coordinator int32    `json:"coordinator"`
	Lag         *int64   `json:"lag"` // records that the group has not finished; null if unknown
	Members     []Member `json:"members"`
	Offsets     []Offset `json:"offsets"`
}

// Member is one member of a share group.
type Member struct {
	MemberID   string              `json:"member_id"`
	ClientID   string              `json:"client_id"`
	Host       string              `json:"host"`
	Partitions int                 `json:"partitions"`
	Assigned   []groups.Assignment `json:"assigned"` // other members may have the same partitions
}

// Offset is where a share group is in one partition.
type Offset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"start_offset"` // the first record that is not finished; -1 if the group has not begun to read
	Lag       *int64 `json:"lag"`          // records that are not finished; null if unknown
}

// Describe describes share groups. It returns those that exist in the order of names, and a failure for each other one.
func Describe(ctx context.Context, cl *client.Client, names []string) (pages []Description, fails []*failure.Error) {
	if len(names) == 0 {
		return nil, nil
	}
	groups, err := cl.Admin.DescribeShareGroups(ctx, slices.Clone(names)...)
	offsets, _ := cl.Admin.DescribeShareGroupOffsets(ctx, slices.Clone(names)...) // what does not answer is unknown
	for _, name := range names {
		g, ok := groups[name]
		switch {
		case slices.ContainsFunc(pages, func(p Description) bool { return p.Group == name }):
		case !ok:
			fails = append(fails, failure.Wrap(cmp.Or(err, error(kerr.CoordinatorNotAvailable)), "could not describe share group %s", name))
		case errors.Is(g.Err, kerr.GroupIDNotFound):
			fails = append(fails, missing(ctx, cl, name))
		case g.Err != nil:
			fails = append(fails, failure.Wrap(g.Err, "could not describe share group %s", name))
		default:
			pages = append(pages, newDescription(g, offsets[name]))
		}
	}
	return pages, fails
}

// missing returns the failure for a share group that does not exist.
func missing(ctx context.Context, cl *client.Client, name string) *failure.Error {
	rows, _, _ := groups.List(ctx, cl)
	var known []string
	for _, r := range rows {
		if r.Group == name {
			return &failure.Error{Code: failure.CodeNotFound, What: fmt.Sprintf("group %s is a %s group, not a share group", name, r.Type), Try: "klamm group describe " + humanize.Quote(name)}
		}
		if r.Type == Type {
			known = append(known, r.Group)
		}
	}
	return failure.Missing("share group", name, "klamm share list", known)
}

// Type is the type of share groups in lists of groups.
const Type = "share"

func newDescription(g kadm.DescribedShareGroup, at kadm.DescribedShareGroupOffsets) Description {
	p := Description{Group: g.GroupID, State: g.GroupState, Assignor: g.Assignor, Coordinator: g.Coordinator.NodeID, Members: []Member{}, Offsets: []Offset{}}
	for _, m := range g.Members {
		of := Member{MemberID: m.MemberID, ClientID: m.ClientID, Host: strings.TrimPrefix(m.ClientHost, "/"), Assigned: []groups.Assignment{}}
		for _, t := range m.Assignment.Sorted() {
			of.Assigned = append(of.Assigned, groups.Assignment{Topic: t.Topic, Partitions: t.Partitions})
			of.Partitions += len(t.Partitions)
		}
		p.Members = append(p.Members, of)
	}
	total, known := int64(0), at.Err == nil && at.Group != ""
	for _, of := range at.Offsets {
		for _, o := range of {
			row := Offset{Topic: o.Topic, Partition: o.Partition, Start: o.StartOffset}
			if o.Lag >= 0 && o.Err == nil {
				row.Lag = &o.Lag
				total += o.Lag
			} else if o.StartOffset >= 0 {
				known = false
			}
			p.Offsets = append(p.Offsets, row)
		}
	}
	slices.SortStableFunc(p.Offsets, func(x, y Offset) int {
		return cmp.Or(strings.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
	})
	if known {
		p.Lag = &total
	}
	return p
}

// Busy returns the failure for a share group that has members.
func (p *Description) Busy(deed string) *failure.Error {
	first := p.Members[0]
	return &failure.Error{
		Code: failure.CodeRefused, What: fmt.Sprintf("share group %s was not %s", p.Group, deed),
		Why: fmt.Sprintf("it has %s, such as %s at %s", humanize.Count(len(p.Members), "member"), cmp.Or(first.ClientID, first.MemberID), cmp.Or(first.Host, "an unknown address")),
		Try: "stop its members first; klamm share describe " + humanize.Quote(p.Group),
	}
}

// Unfinished is neighbouring records of a partition that were delivered and are not done.
type Unfinished struct {
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	First      int64  `json:"first_offset"`
	Last       int64  `json:"last_offset"`
	Deliveries int16  `json:"deliveries"`
	Member     string `json:"member"`   // who holds them, or empty
	GivenUp    bool   `json:"given_up"` // they wait until they are on the dead letter topic
	Until      int64  `json:"until"`    // when the lock ends or when they are available again, in ms since 1970; 0 for never
}

// Blocked is a partition in which so many records wait that later ones are not delivered.
type Blocked struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Waiting   int64  `json:"waiting"`
}

// Dropped counts the records of a partition that a group without a dead letter topic has lost to its delivery limit, since a
// broker has started.
type Dropped struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Records   int64  `json:"records"`
	Last      int64  `json:"last_offset"`
}

// Deliveries is what brokers know about a share group's records.
type Deliveries struct {
	// Known is false if no broker has answered. Apache Kafka does not know the question.
	Known   bool         `json:"-"`
	Records []Unfinished `json:"records"`
	Blocked []Blocked    `json:"blocked,omitempty"`
	Dropped []Dropped    `json:"dropped,omitempty"`
	// Backlogs count the jobs of a queue, in each partition whose leader has answered.
	Backlogs []queue.Backlog `json:"backlogs,omitempty"`
	// LetterTopic is the group's dead letter topic, and LetterProblem why it cannot be used, or empty.
	LetterTopic   string `json:"letter_topic"`
	LetterProblem string `json:"letter_problem"`
}

// Ask asks all brokers what a share group has not finished.
func Ask(ctx context.Context, cl *client.Client, name string) (all Deliveries) {
	brokers, err := cl.Admin.ListBrokers(ctx)
	if err != nil {
		return all
	}
	for _, b := range brokers {
		q := kmsg.NewPtrDescribeGroupsRequest()
		q.Groups = []string{name}
		q.UnknownTags.Set(tagged.Unfinished, nil)
		r, err := q.RequestWith(ctx, cl.Broker(int(b.NodeID)))
		if err != nil || len(r.Groups) != 1 {
			continue
		}
		r.Groups[0].UnknownTags.Each(func(tag uint32, value []byte) {
			var d Deliveries
			if tag != tagged.Unfinished || json.Unmarshal(value, &d) != nil {
				return
			}
			d.Known, d.Records = true, append(all.Records, d.Records...)
			d.Blocked = append(all.Blocked, d.Blocked...)
			d.Dropped = append(all.Dropped, d.Dropped...)
			d.Backlogs = append(all.Backlogs, d.Backlogs...)
			d.LetterProblem = cmp.Or(d.LetterProblem, all.LetterProblem)
			all = d
		})
	}
	return all
}
