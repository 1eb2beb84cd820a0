package explain

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/shares"
)

// StuckGroups is the name of the check that CheckGroups makes.
const StuckGroups = "stuck_groups"

// maxChecked is how many groups CheckGroups explains. It takes those that are furthest behind.
const maxChecked = 100

// Verdicts returns the worst cause that Group gives for each of some groups, with a few requests for all of them. It leaves out
// groups that are gone.
func Verdicts(ctx context.Context, cl *client.Client, rows []groups.Summary) (map[string]Cause, error) {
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

	e := &explainer{cl: cl}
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

// CheckGroups returns a warning if groups with members are stuck, and otherwise nothing. A group without members does not count,
// because its application may have ended on purpose. It takes some seconds if a member seems to hang.
func CheckGroups(ctx context.Context, cl *client.Client) health.Report {
	rows, _, _ := groups.List(ctx, cl) // other checks say why brokers do not answer
	rows = slices.DeleteFunc(rows, func(g groups.Summary) bool { return g.State == "Empty" || g.State == "Dead" })

	shares.AddLags(ctx, cl, rows, groups.WithOffsets)
	rows = slices.DeleteFunc(rows, func(g groups.Summary) bool {
		return client.Deref(g.Lag) == 0 && len(g.Unknown) == 0 && g.State != "NotReady"
	})
	if len(rows) == 0 {
		return nil
	}

	slices.SortStableFunc(rows, func(x, y groups.Summary) int { return cmp.Compare(client.Deref(y.Lag), client.Deref(x.Lag)) })
	rows = rows[:min(len(rows), maxChecked)]

	verdicts, _ := Verdicts(ctx, cl, rows)
	rows = slices.DeleteFunc(rows, func(g groups.Summary) bool { return verdicts[g.Group].State != Stuck })
	if len(rows) == 0 {
		return nil
	}

	names := client.Map(rows, func(g groups.Summary) string {
		if g.Query != "" {
			return "query " + g.Query
		}
		return "group " + g.Group
	})
	return health.Report{{
		Check:  StuckGroups,
		Status: health.StatusWarning,
		Detail: fmt.Sprintf("%s %s stuck", humanize.List(names), humanize.Pick(len(rows), "is", "are")),
		Try:    "klamm explain group " + humanize.Quote(rows[0].Group),
	}}
}
