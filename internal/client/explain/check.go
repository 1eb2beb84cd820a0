package explain

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/stuck"
)

// reportPoll is the pause between two reports while a group is undecided.
const reportPoll = 2 * time.Second

// CheckGroups returns the checks for stuck groups and dead jobs. It leaves out a check that has looked at everything and found
// nothing. It takes some seconds if a member seems to hang.
func CheckGroups(ctx context.Context, cl *client.Client) health.Report {
	return (&explainer{cl: cl}).checkGroups(ctx)
}

// CheckGroups is like the function, but returns at once. Until a group has been watched for long enough, it says that the group
// may be stuck.
func (w *Watch) CheckGroups(ctx context.Context, cl *client.Client) health.Report {
	return (&explainer{cl: cl, watch: w}).checkGroups(ctx)
}

// groupCheck is what is known about all groups.
type groupCheck struct {
	stuck.Report
	// skipped counts the groups that the client would have had to examine itself, beyond its limit.
	skipped int
	// unnamed counts the groups that do not advance, and that may belong to paused jobs.
	unnamed int
	// examined says how many groups the client has examined. It is empty if the brokers have done that.
	examined string
}

func (e *explainer) checkGroups(ctx context.Context) health.Report {
	var check groupCheck
	if report, err := e.awaitReport(ctx); err == nil {
		check.Report = *report
		e.examineHeld(ctx, &check)
	} else {
		e.examineAll(ctx, &check)
	}

	if check.Stuck.Count+check.Undecided.Count+check.Uncommitted.Count > 0 {
		check.excuse(findOwners(ctx, e.cl))
	}

	return slices.Concat(check.stuckGroups(), check.deadJobs())
}

// excuse removes the groups of paused and of buffering jobs, unless a transaction holds up the latter. A job need not commit
// either, because its report says whether it works.
func (c *groupCheck) excuse(jobs owners) {
	waits := func(e stuck.Entry) bool {
		isHeld := slices.ContainsFunc(c.Held.First, func(held stuck.Entry) bool { return held.Name == e.Name })
		return jobs.isPaused(e.Name) || !isHeld && jobs.isBuffering(e.Name, e.Members)
	}
	c.Stuck.Remove(waits)
	c.Undecided.Remove(waits)
	c.Uncommitted.Remove(func(e stuck.Entry) bool { return jobs[e.Name].Name != "" })

	// If all named groups are excused, the others may be too.
	for _, list := range []*stuck.List{&c.Stuck, &c.Undecided, &c.Uncommitted} {
		if len(list.First) == 0 {
			c.unnamed += list.Count
			list.Count = 0
		}
	}
}

// awaitReport returns the brokers' report. Without a Watch, it first waits until they have decided on the groups that
// they suspect.
func (e *explainer) awaitReport(ctx context.Context) (*stuck.Report, error) {
	report, err := groups.AskStuck(ctx, e.cl)
	if err != nil || e.watch != nil {
		return report, err
	}

	for waited := time.Duration(0); report.Undecided.Count > 0; waited += reportPoll {
		if waited >= commitWait {
			// Those that were suspected at first are decided by now. These have come up since, and must not be blamed yet.
			report.Undecided = stuck.List{}
			break
		}

		deadline, limited := ctx.Deadline()
		if limited && time.Until(deadline) < 2*reportPoll || !client.Sleep(ctx, reportPoll) {
			break
		}

		report, err = groups.AskStuck(ctx, e.cl)
		if err != nil {
			return nil, err
		}
	}

	return report, nil
}

// examineHeld finds out whether the transactions that groups wait for will end.
func (e *explainer) examineHeld(ctx context.Context, check *groupCheck) {
	if check.Held.Count == 0 {
		return
	}

	// Only the list has their types.
	rows, _, err := groups.List(ctx, e.cl)
	if err != nil {
		check.Incomplete = cmp.Or(check.Incomplete, failure.Text(err))
		return
	}

	var held []groups.Summary
	for _, entry := range check.Held.First {
		i, found := slices.BinarySearchFunc(rows, entry.Name, func(g groups.Summary, name string) int {
			return strings.Compare(g.Group, name)
		})
		if found {
			rows[i].Members = &entry.Members
			rows[i].Lag = &entry.Records
			held = append(held, rows[i])
		}
	}

	check.skipped = check.Held.Count - len(check.Held.First)
	e.examine(ctx, check, held)
}

// examineAll is for brokers that give no report. It examines a limited number of groups with members, and as many without.
func (e *explainer) examineAll(ctx context.Context, check *groupCheck) {
	all, some, err := groups.List(ctx, e.cl)
	if err := cmp.Or(err, some); err != nil {
		check.Incomplete = failure.Text(err)
	}

	all = slices.DeleteFunc(all, func(g groups.Summary) bool { return delay.IsGroup(g.Group) }) // another check covers those
	shares.AddLags(ctx, e.cl, all, groups.WithOffsets)
	slices.SortStableFunc(all, func(x, y groups.Summary) int { return cmp.Compare(client.Deref(y.Lag), client.Deref(x.Lag)) })

	var running, stopped []groups.Summary
	for _, g := range all {
		switch {
		case g.Lag == nil:
			check.Unknown.Add(entryOf(g))
		case *g.Lag == 0 && len(g.Unknown) == 0 && g.State != "NotReady":
		case client.Deref(g.Members) > 0:
			running = append(running, g)
		default:
			stopped = append(stopped, g)
		}
	}

	chosen := slices.Concat(running[:min(len(running), stuck.MaxNamed)], stopped[:min(len(stopped), stuck.MaxNamed)])
	check.skipped = len(running) + len(stopped) - len(chosen)
	e.examine(ctx, check, chosen)

	examined := len(all) - check.skipped - check.Unknown.Count
	check.examined = fmt.Sprintf("examined %s of %s", humanize.Number(int64(examined)), humanize.Count(len(all), "group"))
}

// examine explains some groups, and adds those that do not advance to a check.
func (e *explainer) examine(ctx context.Context, check *groupCheck, rows []groups.Summary) {
	if len(rows) == 0 {
		return
	}

	verdicts, err := e.verdicts(ctx, rows)
	for _, g := range rows {
		verdict, known := verdicts[g.Group]
		switch {
		case !known && (err != nil || ctx.Err() != nil): // otherwise it was deleted meanwhile
			check.Unknown.Add(entryOf(g))
		case verdict.State != Stuck:
		case e.watch.isUndecided(g.Group):
			check.Undecided.Add(entryOf(g))
		default:
			check.Stuck.Add(entryOf(g))
		}
	}
}

func entryOf(g groups.Summary) stuck.Entry {
	return stuck.Entry{Name: g.Group, Members: client.Deref(g.Members), Records: client.Deref(g.Lag)}
}

// stuckGroups returns the result of the check health.StuckGroups, if there is anything to say.
func (c *groupCheck) stuckGroups() health.Report {
	var found []string
	if n := c.Stuck.Count; n > 0 {
		found = append(found, fmt.Sprintf("%s %s stuck", listOf(c.Stuck, groupName), humanize.Pick(n, "is", "are")))
	}
	if c.Undecided.Count > 0 {
		found = append(found, listOf(c.Undecided, groupName)+" may be stuck")
	}

	gaps := c.gaps()
	if len(found)+len(gaps) == 0 {
		return nil
	}

	result := health.Incomplete(health.StuckGroups, strings.Join(slices.Concat(found, gaps), "; "), "klamm group lag")
	if len(found) > 0 {
		result.Status = health.StatusWarning
	}
	if named := slices.Concat(c.Stuck.First, c.Undecided.First, c.Unknown.First, c.Uncommitted.First); len(named) > 0 {
		result.Try = "klamm explain group " + health.VisibleCommand(humanize.Quote(named[0].Name))
	}
	if c.examined != "" && c.skipped == 0 {
		result.Detail += "\n" + c.examined
	}

	return health.Report{result}
}

// gaps says what the check could not look at.
func (c *groupCheck) gaps() (gaps []string) {
	if c.skipped > 0 && c.examined != "" {
		gaps = append(gaps, c.examined+", because these brokers do not report which are stuck")
	} else if c.skipped > 0 {
		gaps = append(gaps, "did not examine "+humanize.Count(c.skipped, "more group")+" behind an open transaction")
	}

	if c.Unknown.Count > 0 {
		name := func(e stuck.Entry) string { return "group " + e.Name }
		gaps = append(gaps, "the lag of "+listOf(c.Unknown, name)+" is unknown")
	}
	if n := c.Uncommitted.Count; n > 0 {
		gaps = append(gaps, fmt.Sprintf("%s %s never committed, so %s may hang or may not commit by design",
			listOf(c.Uncommitted, groupName), humanize.Pick(n, "has", "have"), humanize.Pick(n, "it", "they")))
	}
	if c.unnamed > 0 {
		gaps = append(gaps, "did not examine "+humanize.Count(c.unnamed, "more group")+" that may be paused or stuck")
	}
	if c.Hidden > 0 {
		gaps = append(gaps, "this user may not describe "+humanize.Count(c.Hidden, "group")+" in full")
	}
	if c.Incomplete != "" {
		gaps = append(gaps, text.Visible(c.Incomplete))
	}

	return gaps
}

// deadJobs returns the result of the check health.DeadJobs, if there is anything to say.
func (c *groupCheck) deadJobs() health.Report {
	var details []string
	if c.DeadJobs.Count > 0 {
		details = append(details, listOf(c.DeadJobs, func(q stuck.Entry) string {
			return fmt.Sprintf("queue %s has %s", q.Name, humanize.Count(q.Records, "dead job"))
		}))
	}
	if c.Uncounted.Count > 0 {
		name := func(q stuck.Entry) string { return "queue " + q.Name }
		details = append(details, "the dead jobs of "+listOf(c.Uncounted, name)+" could not be counted")
	}

	named := slices.Concat(c.DeadJobs.First, c.Uncounted.First)
	if len(named) == 0 {
		return nil
	}

	result := health.Incomplete(health.DeadJobs, strings.Join(details, "; "),
		"klamm queue describe "+humanize.Quote(named[0].Name))
	if c.DeadJobs.Count > 0 {
		result.Try = "klamm queue dead " + humanize.Quote(named[0].Name)
		result.Status = health.StatusWarning
	}

	return health.Report{result}
}

// listOf names the first few entries of a list in a sentence, and counts the others.
func listOf(list stuck.List, name func(stuck.Entry) string) string {
	const most = 5

	names := client.Map(list.First, func(e stuck.Entry) string { return text.Visible(name(e)) })
	if list.Count == len(names) && len(names) <= most+1 {
		return humanize.List(names)
	}

	names = names[:min(len(names), most)]
	return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), list.Count-len(names))
}

// groupName names a group in a sentence.
func groupName(g stuck.Entry) string {
	name := "group " + g.Name
	if query := groups.QueryOf(g.Name); query != "" {
		name = "query " + query
	}

	if g.Members == 0 {
		return name + " (no members)"
	}
	return name
}
