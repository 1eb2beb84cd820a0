package shares

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
)

// PlanSeek returns the move of each partition that takes a share group to a target.
func PlanSeek(ctx context.Context, cl *client.Client, p Description, target groups.Target) ([]groups.Move, error) {
	if len(p.Offsets) == 0 && len(target.Only) == 0 {
		return nil, &failure.Error{
			Code: failure.CodeNotFound,
			What: fmt.Sprintf("share group %s has not read any topic; name the topics to move it in", p.Group),
			Try:  fmt.Sprintf("klamm share seek %s --topic TOPIC ...", humanize.Quote(p.Group)),
		}
	}
	from := map[groups.Partition]int64{}
	for _, o := range p.Offsets {
		if o.Start >= 0 {
			from[groups.Partition{Topic: o.Topic, Index: o.Partition}] = o.Start
		}
	}
	return groups.Route(ctx, cl, p.Group, from, target)
}

// Move moves a share group without members. It returns the moves that succeeded, and a failure for each other one.
func Move(ctx context.Context, cl *client.Client, name string, moves []groups.Move) (moved []groups.Move, fails []*failure.Error, err error) {
	offsets := kadm.Offsets{}
	for _, m := range moves {
		offsets.Add(kadm.Offset{Topic: m.Topic, Partition: m.Partition, At: m.To})
	}
	results, err := cl.Admin.AlterShareGroupOffsets(ctx, name, offsets)
	if err != nil {
		return nil, nil, failure.Wrap(err, "could not move share group %s", name)
	}
	for _, m := range moves {
		if err, ok := results.Lookup(m.Topic, m.Partition); err != nil || !ok {
			fails = append(fails, failure.Wrap(err, "could not move share group %s in partition %d of topic %s", name, m.Partition, m.Topic))
			continue
		}
		moved = append(moved, m)
	}
	return moved, fails, nil
}

// Undo returns the moves that take others back. It leaves out partitions that had no offset, as a share group forgets only whole topics.
func Undo(moved []groups.Move) (undo []groups.Move) {
	for _, m := range moved {
		if m.From >= 0 {
			undo = append(undo, m.Reverse())
		}
	}
	return undo
}
