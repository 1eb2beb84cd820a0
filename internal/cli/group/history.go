package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// historyTag is a tagged field of DescribeGroups that only Klamm knows: an empty one in the request asks for the history
// of each group, which the response has as JSON.
const historyTag = 0x6b70

// rebalance is one entry of a group's history.
type rebalance struct {
	Group       string   `json:"group"`
	Began       string   `json:"began"`
	TookSeconds *float64 `json:"took_seconds"` // null if it is not over yet
	Epoch       int32    `json:"epoch"`
	Causes      []string `json:"causes"`
	Before      []seat   `json:"before"`
	After       []seat   `json:"after"`
}

// seat is a member in a rebalance.
type seat struct {
	Member     string `json:"member"`
	Client     string `json:"client"`
	Host       string `json:"host"`
	Partitions int    `json:"partitions"`
}

// history returns klamm group history.
func history(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "history NAME...", Short: "Show the last rebalances of groups, and their causes", Args: app.AtLeastOne("NAME"),
		Long:    "The coordinator remembers the last 20 rebalances of each group, until another broker takes over. Only Klamm keeps a history; Apache Kafka does not.",
		Example: "  klamm group history billing\n  klamm group history billing -o wide          # with the members\n  klamm group history billing -o json",
	}
	form := app.OutputFlag(c)
	c.ValidArgsFunction = a.CompleteGroups()
	c.RunE = func(c *cobra.Command, names []string) error {
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			var rows []rebalance
			var fails []*failure.Error
			found := 0
			for _, name := range names {
				list, err := historyOf(ctx, cl, name)
				if err != nil {
					fails = append(fails, failure.Wrap(err, "could not read the history of group %s", name))
					continue
				}
				if found++; len(list) == 0 {
					a.Say("group %s has not rebalanced since its coordinator started", name)
				}
				rows = append(rows, list...)
			}
			if len(rows) > 0 || !form.Human() {
				if err := app.PrintList(a, form, app.List[rebalance]{
					Items: rows,
					ID:    func(r rebalance) string { return fmt.Sprintf("%s@%d", r.Group, r.Epoch) },
					Columns: []app.Column[rebalance]{
						{Name: "group"}, {Name: "began"},
						{Name: "took", JSON: "took_seconds", Text: rebalance.took}, {Name: "epoch"},
						{Name: "members", Text: func(r rebalance) string { return fmt.Sprintf("%d to %d", len(r.Before), len(r.After)) }},
						{Name: "causes", Text: func(r rebalance) string { return strings.Join(r.Causes, "; ") }},
						{Name: "before", Wide: true, Text: func(r rebalance) string { return seats(r.Before) }},
						{Name: "after", Wide: true, Text: func(r rebalance) string { return seats(r.After) }},
					},
				}); err != nil {
					return err
				}
			}
			return app.Partly(a, found, fails)
		})
	}
	a.Watchable(c)
	return c
}

func (r rebalance) took() string {
	if r.TookSeconds == nil {
		return "not over"
	}
	return humanize.Duration(time.Duration(*r.TookSeconds * float64(time.Second)))
}

func seats(list []seat) string {
	texts := make([]string, len(list))
	for i, s := range list {
		texts[i] = fmt.Sprintf("%s (%d)", s.Member, s.Partitions)
	}
	return humanize.OrDash(strings.Join(texts, ", "))
}

// historyOf asks the coordinator of a group for its history.
func historyOf(ctx context.Context, cl *client.Client, name string) ([]rebalance, error) {
	coordinators := cl.Admin.FindGroupCoordinators(ctx, name)
	if err := coordinators.Error(); err != nil {
		return nil, err
	}
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Groups = []string{name}
	req.UnknownTags.Set(historyTag, nil)
	resp, err := cl.Broker(int(coordinators[name].NodeID)).RetriableRequest(ctx, req)
	if err != nil {
		return nil, err
	}
	groups := resp.(*kmsg.DescribeGroupsResponse).Groups
	if len(groups) != 1 {
		return nil, fmt.Errorf("broker %d described %d groups instead of one", coordinators[name].NodeID, len(groups))
	}
	var text []byte
	groups[0].UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == historyTag {
			text = slices.Clone(value)
		}
	})
	err = kerr.ErrorForCode(groups[0].ErrorCode)
	switch {
	case text == nil && err != nil && !errors.Is(err, kerr.GroupIDNotFound):
		return nil, err
	case text == nil:
		return nil, &failure.Error{Code: failure.CodeNotHere, What: "this cluster keeps no history of groups", Why: "the cluster keeps none: Apache Kafka does not, and neither did Klamm before version 0.3", Try: "klamm group describe " + name}
	}
	var entries []struct {
		Began, Took   int64 // in ms; Took is -1 if it is not over yet
		Epoch         int32
		Causes        []string
		Before, After []seat
	}
	if err := json.Unmarshal(text, &entries); err != nil {
		return nil, fmt.Errorf("the history of group %s cannot be read: %w", name, err)
	}
	list := make([]rebalance, len(entries))
	for i, e := range entries {
		list[i] = rebalance{Group: name, Began: humanize.Time(e.Began), Epoch: e.Epoch, Causes: e.Causes, Before: e.Before, After: e.After}
		if seconds := float64(e.Took) / 1000; e.Took >= 0 {
			list[i].TookSeconds = &seconds
		}
	}
	return list, nil
}
