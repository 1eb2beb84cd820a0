package explain

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// maxChecked is how many groups CheckGroups explains. It takes those with members first, and then those furthest behind.
const maxChecked = 100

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

// CheckGroups returns a warning if Verdicts calls groups stuck, and otherwise nothing. It takes some seconds if a member seems
// to hang.
func CheckGroups(ctx context.Context, cl *client.Client) health.Report {
	return (&explainer{cl: cl}).checkGroups(ctx)
}

// CheckGroups is like the function, but returns at once. Until it has watched a group for long enough, it says that the group
// may be stuck.
func (w *Watch) CheckGroups(ctx context.Context, cl *client.Client) health.Report {
	return (&explainer{cl: cl, watch: w}).checkGroups(ctx)
}

func (e *explainer) checkGroups(ctx context.Context) health.Report {
	rows := behind(ctx, e.cl)
	if len(rows) == 0 {
		return nil
	}

	verdicts, _ := e.verdicts(ctx, rows)
	rows = slices.DeleteFunc(rows, func(g groups.Summary) bool { return verdicts[g.Group].State != Stuck })
	if len(rows) == 0 {
		return nil
	}

	var stuck, undecided []string
	for _, g := range rows {
		if e.watch.isUndecided(g.Group) {
			undecided = append(undecided, nameOf(g))
		} else {
			stuck = append(stuck, nameOf(g))
		}
	}

	var details []string
	if len(stuck) > 0 {
		details = append(details, fmt.Sprintf("%s %s stuck", humanize.List(stuck), humanize.Pick(len(stuck), "is", "are")))
	}
	if len(undecided) > 0 {
		details = append(details, humanize.List(undecided)+" may be stuck")
	}
	return health.Report{{
		Check:  health.StuckGroups,
		Status: health.StatusWarning,
		Detail: strings.Join(details, "; "),
		Try:    "klamm explain group " + humanize.Quote(rows[0].Group),
	}}
}

// behind returns up to maxChecked groups that may be stuck.
func behind(ctx context.Context, cl *client.Client) []groups.Summary {
	rows, _, _ := groups.List(ctx, cl) // other checks say why brokers do not answer
	shares.AddLags(ctx, cl, rows, groups.WithOffsets)
	rows = slices.DeleteFunc(rows, func(g groups.Summary) bool {
		if delay.IsGroup(g.Group) { // the check of delay topics covers it
			return true
		}
		return client.Deref(g.Lag) == 0 && len(g.Unknown) == 0 && g.State != "NotReady"
	})

	running := func(g groups.Summary) int { return min(client.Deref(g.Members), 1) }
	slices.SortStableFunc(rows, func(x, y groups.Summary) int {
		return cmp.Or(running(y)-running(x), cmp.Compare(client.Deref(y.Lag), client.Deref(x.Lag)))
	})
	return rows[:min(len(rows), maxChecked)]
}

// nameOf names a group in a sentence.
func nameOf(g groups.Summary) string {
	name := "group " + g.Group
	if g.Query != "" {
		name = "query " + g.Query
	}

	if g.State == "Empty" {
		return name + " (no members)"
	}
	return name
}
