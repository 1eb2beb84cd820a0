package share

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/cli/group"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// The types that other packages need to describe share groups. A Page has the JSON of klamm share describe.
type (
	Page   = page
	Member = member
	Offset = offset
)

// Survey describes share groups. It returns those that exist in the order of names, and a failure for each other one.
func Survey(ctx context.Context, cl *client.Client, names []string) ([]Page, []*failure.Error) {
	return survey(ctx, cl, names)
}

// page describes a share group.
type page struct {
	Group       string   `json:"group"`
	State       string   `json:"state"`
	Assignor    string   `json:"assignor"`
	Coordinator int32    `json:"coordinator"`
	Lag         *int64   `json:"lag"` // records that the group has not finished; null if unknown
	Members     []member `json:"members"`
	Offsets     []offset `json:"offsets"`
}

// member is one member of a share group.
type member struct {
	MemberID   string             `json:"member_id"`
	ClientID   string             `json:"client_id"`
	Host       string             `json:"host"`
	Partitions int                `json:"partitions"`
	Assigned   []group.Assignment `json:"assigned"` // other members may have the same partitions
}

// offset is where a share group is in one partition.
type offset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"start_offset"` // the first record that is not finished; -1 if the group has not begun to read
	Lag       *int64 `json:"lag"`          // records that are not finished; null if unknown
}

// survey describes share groups. It returns those that exist in the order of names, and a failure for each other one.
func survey(ctx context.Context, cl *client.Client, names []string) (pages []page, fails []*failure.Error) {
	if len(names) == 0 {
		return nil, nil
	}
	groups, err := cl.Admin.DescribeShareGroups(ctx, slices.Clone(names)...)
	offsets, _ := cl.Admin.DescribeShareGroupOffsets(ctx, slices.Clone(names)...) // what does not answer is unknown
	for _, name := range names {
		g, ok := groups[name]
		switch {
		case slices.ContainsFunc(pages, func(p page) bool { return p.Group == name }):
		case !ok:
			fails = append(fails, failure.Wrap(cmp.Or(err, error(kerr.CoordinatorNotAvailable)), "could not describe share group %s", name))
		case errors.Is(g.Err, kerr.GroupIDNotFound):
			fails = append(fails, missing(ctx, cl, name))
		case g.Err != nil:
			fails = append(fails, failure.Wrap(g.Err, "could not describe share group %s", name))
		default:
			pages = append(pages, newPage(g, offsets[name]))
		}
	}
	return pages, fails
}

// missing returns the failure for a share group that does not exist.
func missing(ctx context.Context, cl *client.Client, name string) *failure.Error {
	rows, _, _ := group.List(ctx, cl)
	var known []string
	for _, r := range rows {
		if r.Group == name {
			return &failure.Error{Code: failure.CodeNotFound, What: fmt.Sprintf("group %s is a %s group, not a share group", name, r.Type), Try: "klamm group describe " + humanize.Quote(name)}
		}
		if r.Type == kind {
			known = append(known, r.Group)
		}
	}
	return failure.Missing("share group", name, "klamm share list", known)
}

// kind is the type of share groups in lists of groups.
const kind = "share"

func newPage(g kadm.DescribedShareGroup, at kadm.DescribedShareGroupOffsets) page {
	p := page{Group: g.GroupID, State: g.GroupState, Assignor: g.Assignor, Coordinator: g.Coordinator.NodeID, Members: []member{}, Offsets: []offset{}}
	for _, m := range g.Members {
		of := member{MemberID: m.MemberID, ClientID: m.ClientID, Host: strings.TrimPrefix(m.ClientHost, "/"), Assigned: []group.Assignment{}}
		for _, t := range m.Assignment.Sorted() {
			of.Assigned = append(of.Assigned, group.Assignment{Topic: t.Topic, Partitions: t.Partitions})
			of.Partitions += len(t.Partitions)
		}
		p.Members = append(p.Members, of)
	}
	total, known := int64(0), at.Err == nil && at.Group != ""
	for _, of := range at.Offsets {
		for _, o := range of {
			row := offset{Topic: o.Topic, Partition: o.Partition, Start: o.StartOffset}
			if o.Lag >= 0 && o.Err == nil {
				row.Lag = &o.Lag
				total += o.Lag
			} else if o.StartOffset >= 0 {
				known = false
			}
			p.Offsets = append(p.Offsets, row)
		}
	}
	client.Sort(p.Offsets, func(x, y offset) int {
		return cmp.Or(strings.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
	})
	if known {
		p.Lag = &total
	}
	return p
}

// busy returns the failure for a share group that has members.
func (p *page) busy(deed string) *failure.Error {
	first := p.Members[0]
	return &failure.Error{
		Code: failure.CodeRefused, What: fmt.Sprintf("share group %s was not %s", p.Group, deed),
		Why: fmt.Sprintf("it has %s, such as %s at %s", humanize.Count(len(p.Members), "member"), cmp.Or(first.ClientID, first.MemberID), cmp.Or(first.Host, "an unknown address")),
		Try: "stop its members first; klamm share describe " + humanize.Quote(p.Group),
	}
}

// countText formats a number that may be unknown.
func countText(n *int64) string {
	if n == nil {
		return "-"
	}
	return fmt.Sprint(*n)
}
