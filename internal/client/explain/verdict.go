package explain

import (
	"cmp"
	"context"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/shares"
)

// Verdicts returns the worst cause that Group gives for each of some groups, with a few requests for all of them. It leaves out
// groups that are gone.
func Verdicts(ctx context.Context, cl *client.Client, rows []groups.Summary) (map[string]Cause, error) {
	return (&explainer{cl: cl}).verdicts(ctx, rows)
}

func (e *explainer) verdicts(ctx context.Context, rows []groups.Summary) (map[string]Cause, error) {
	cl := e.cl

	var shared, others []string
	for _, row := range rows {
		if row.Type == shares.Type {
			shared = append(shared, row.Group)
		} else {
			others = append(others, row.Group)
		}
	}

	topics, err := cl.Admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return nil, failure.Wrap(err, "could not list the partitions")
	}

	described, _ := groups.Describe(ctx, cl, others, groups.WithTimes)
	causes, err := e.causesOfGroups(ctx, described, topics)
	if err != nil {
		return nil, err
	}

	var sharing []shares.Description
	if len(shared) > 0 {
		sharing, _ = shares.Describe(ctx, cl, shared)
	}
	for _, g := range sharing {
		one := &explainer{cl: cl}
		if err := one.shareGroup(ctx, g, topics); err != nil {
			return nil, err
		}
		causes[g.Group] = one.causes
	}

	verdicts := make(map[string]Cause, len(causes))
	for name, all := range causes {
		verdicts[name] = worst(all)
	}
	return verdicts, nil
}

// worst returns the first of the causes that have the worst state.
func worst(causes []Cause) Cause {
	severity := func(k Cause) int { return slices.Index([]string{Moving, Waiting, Stuck}, k.State) }
	return slices.MaxFunc(causes, func(x, y Cause) int { return cmp.Compare(severity(x), severity(y)) })
}
