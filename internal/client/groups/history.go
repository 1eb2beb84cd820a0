package groups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// Rebalance is one entry of a group's history.
type Rebalance struct {
	Group       string   `json:"group"`
	Began       string   `json:"began"`
	TookSeconds *float64 `json:"took_seconds"` // null if it is not over yet
	Epoch       int32    `json:"epoch"`
	Causes      []string `json:"causes"`
	Before      []Seat   `json:"before"`
	After       []Seat   `json:"after"`
}

// Seat is a member in a rebalance.
type Seat struct {
	Member     string `json:"member"`
	Client     string `json:"client"`
	Host       string `json:"host"`
	Partitions int    `json:"partitions"`
}

// History asks the coordinator of a group for its history.
func History(ctx context.Context, cl *client.Client, name string) ([]Rebalance, error) {
	coordinators := cl.Admin.FindGroupCoordinators(ctx, name)
	if err := coordinators.Error(); err != nil {
		return nil, err
	}
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Groups = []string{name}
	req.UnknownTags.Set(tagged.GroupHistory, nil)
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
		if tag == tagged.GroupHistory {
			text = slices.Clone(value)
		}
	})
	err = kerr.ErrorForCode(groups[0].ErrorCode)
	switch {
	case text == nil && err != nil && !errors.Is(err, kerr.GroupIDNotFound):
		return nil, err
	case text == nil:
		return nil, &failure.Error{
			Code: failure.CodeNotHere,
			What: "this cluster keeps no history of groups",
			Why:  "it runs Apache Kafka",
			Try:  "klamm group describe " + humanize.Quote(name),
		}
	}
	var entries []struct {
		Began, Took   int64 // in ms; Took is -1 if it is not over yet
		Epoch         int32
		Causes        []string
		Before, After []Seat
	}
	if err := json.Unmarshal(text, &entries); err != nil {
		return nil, fmt.Errorf("the history of group %s cannot be read: %w", name, err)
	}
	list := make([]Rebalance, len(entries))
	for i, e := range entries {
		list[i] = Rebalance{Group: name, Began: humanize.Time(e.Began), Epoch: e.Epoch, Causes: e.Causes, Before: e.Before, After: e.After}
		if seconds := float64(e.Took) / 1000; e.Took >= 0 {
			list[i].TookSeconds = &seconds
		}
	}
	return list, nil
}
