package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/txns"
	"github.com/klamm/klamm/internal/protocol/stuck"
)

// slow is the age of an unread record above which its reader counts as stuck, unless it advances.
const slow = stuck.OldRecord

// groupCauses returns what holds up a group, and the partitions that do. all has the partitions in which it is behind,
// and advancing those in which it was seen to commit a later offset.
func groupCauses(g groups.Description, all []*facts, advancing advancing) (list []Cause, held []*facts) {
	held = leaderless(all)
	if g.State == "Empty" {
		return slices.Concat(withoutMembers(g, advancing), afterTheEnd(g), beforeTheStart(g)), held
	}
	if k, ok := rebalanceCause(g); ok {
		return []Cause{k}, held
	}

	list = slices.Concat(unrevoked(g), idle(g), uncommitted(g), afterTheEnd(g))
	if g.Lag == 0 && len(held) == 0 {
		return list, held
	}

	behind, waitsFor := lagCauses(g, all, advancing)
	list = append(list, behind...)
	if len(list) == 0 && client.Deref(g.LagSeconds) > slow.Seconds() {
		list = append(list, Cause{State: Stuck, Why: fmt.Sprintf("It is %s behind.", age(g.LagSeconds)), Try: describeCommand(g)})
	}

	return list, append(held, waitsFor...)
}

func describeCommand(g groups.Description) string {
	return "klamm group describe " + humanize.Quote(g.Group)
}

// withoutMembers says whether anybody reads the records of an empty group.
func withoutMembers(g groups.Description, advancing advancing) []Cause {
	if g.Lag <= 0 {
		return nil
	}

	records := humanize.Count(g.Lag, "record")
	for _, ago := range advancing { // it is the same for all partitions
		return []Cause{{
			State: Waiting,
			Why: fmt.Sprintf("It has no members, but a consumer commits its offsets, and is %s behind. %s",
				records, advanceText(ago)),
			Try: watchCommand(g),
		}}
	}

	return []Cause{{
		State: Stuck,
		Why: fmt.Sprintf("It has no members, so nobody reads the %s that it has not handled. The oldest has waited for %s.",
			records, age(g.LagSeconds)),
		Try: startAdvice(g),
	}}
}

func watchCommand(g groups.Description) string {
	return "klamm group watch " + humanize.Quote(g.Group) + "   # shows whether it catches up"
}

// beforeTheStart says where records were deleted that a group without members had not read. A member would have moved on.
func beforeTheStart(g groups.Description) []Cause {
	var places []string
	var lost int64
	for _, o := range g.Offsets {
		if o.Committed >= 0 && o.Committed < o.Start {
			places = append(places, fmt.Sprintf("%s/%d (offset %d, start %d)", o.Topic, o.Partition, o.Committed, o.Start))
			lost += o.Start - o.Committed
		}
	}
	if len(places) == 0 {
		return nil
	}

	return []Cause{{
		State: Waiting,
		Why: fmt.Sprintf("It has lost up to %s, deleted unread from %s. A consumer that starts now follows its "+
			"auto.offset.reset, and may skip the remaining ones too.",
			humanize.Count(lost, "record"), humanize.Some(places, 3, "and others")),
		Try: "klamm group seek " + humanize.Quote(g.Group) + " --by 0   # moves only these partitions to their start",
	}}
}

// afterTheEnd says where the committed offset is higher than the log's end.
func afterTheEnd(g groups.Description) []Cause {
	var places []string
	for _, o := range g.Offsets {
		if o.End >= 0 && o.Committed > o.End {
			places = append(places, fmt.Sprintf("%s/%d (offset %d, end %d)", o.Topic, o.Partition, o.Committed, o.End))
		}
	}
	if len(places) == 0 {
		return nil
	}

	return []Cause{{
		State: Waiting,
		Why: "Its committed offset is after the end of " + humanize.Some(places, 3, "and others") + ". " +
			"A consumer that starts now follows its auto.offset.reset. " +
			"One that starts once the log has reached that offset skips the records before it.",
		Try: "klamm group seek " + humanize.Quote(g.Group) + " --help   # moves the offsets",
	}}
}

// rebalanceCause says what a rebalance waits for, if the whole group is in one.
func rebalanceCause(g groups.Description) (k Cause, ok bool) {
	k = Cause{State: Waiting, Try: describeCommand(g) + " --watch"}

	switch g.State {
	case "PreparingRebalance":
		k.Why = fmt.Sprintf("It is rebalancing: it waits until its members, %s so far, have joined again. "+
			"One that hangs holds up all others until max.poll.interval.ms is over.", humanize.Count(len(g.Members), "member"))
		k.Try = "klamm group members " + humanize.Quote(g.Group)
	case "CompletingRebalance":
		k.Why = "It is rebalancing: all members have joined, and one of them has to assign the partitions."
	case "Assigning":
		k.Why = "It is rebalancing: the coordinator has to assign the partitions."
	}

	return k, k.Why != ""
}

// unrevoked says which members have yet to give up partitions.
func unrevoked(g groups.Description) (list []Cause) {
	for _, m := range g.Members {
		if kept := keeps(m); m.Target != nil && kept != "" {
			list = append(list, Cause{
				State: Waiting,
				Why:   fmt.Sprintf("It is rebalancing: member %s has not given up %s.", memberText(m.ClientID, m.Host), kept),
				Try:   "see what that process does; it is removed when its session or rebalance times out",
			})
		}
	}

	return list
}

// lagCauses explains the partitions in which a group is behind, with one cause for each member. It also returns the partitions
// in which the group waits for a transaction.
func lagCauses(g groups.Description, all []*facts, advancing advancing) (list []Cause, held []*facts) {
	const elsewhere = " It is behind in other partitions too."

	oldestFirst := slices.Clone(g.Offsets)
	slices.SortStableFunc(oldestFirst, func(x, y groups.Offset) int {
		return cmp.Compare(client.Deref(y.LagSeconds), client.Deref(x.LagSeconds))
	})

	causeOf := map[string]int{} // the position of a member's cause in list
	for _, o := range oldestFirst {
		place := fmt.Sprintf("%s/%d", o.Topic, o.Partition)
		at := slices.IndexFunc(all, func(p *facts) bool { return p.Topic == o.Topic && p.Partition == o.Partition })
		i, explained := causeOf[o.MemberID]

		switch {
		case o.Note != "" && o.Note != groups.NoCommit && o.Lag != 0:
			why := fmt.Sprintf("In %s, %s.", place, o.Note)
			list = append(list, Cause{State: Stuck, Why: why, Try: describeCommand(g) + " --offsets"})
		case o.Lag <= 0:
		case at >= 0 && all[at].stable >= 0 && all[at].stable < all[at].end && o.Next() == all[at].stable:
			why := fmt.Sprintf("In %s, it has read everything that is committed, up to offset %d.", place, o.Next())
			list = append(list, Cause{State: Waiting, Why: why})
			held = append(held, all[at])
		case o.MemberID == "":
			list = append(list, Cause{
				State: Stuck,
				Why:   fmt.Sprintf("No member reads %s, where %s waiting.", place, areText(int(o.Lag), "record")),
				Try: fmt.Sprintf("subscribe to %s again; if it is no longer needed: klamm group forget %s %[1]s",
					o.Topic, humanize.Quote(g.Group)),
			})
		case explained:
			list[i].Why = strings.TrimSuffix(list[i].Why, elsewhere) + elsewhere
		default:
			causeOf[o.MemberID] = len(list)
			list = append(list, memberCause(g, o, advancing))
		}
	}

	return list, held
}

// memberCause says whether a member that is behind in a partition advances.
func memberCause(g groups.Description, o groups.Offset, advancing advancing) Cause {
	oldest := "has waited for " + age(o.LagSeconds)
	if o.Ahead > slow {
		oldest = "has a timestamp that is " + humanize.Duration(o.Ahead) + " ahead"
	}

	k := Cause{
		State: Waiting,
		Why: fmt.Sprintf("Member %s is behind in %s/%d: %s unread, and the oldest %s.",
			memberText(o.ClientID, o.Host), o.Topic, o.Partition, areText(int(o.Lag), "record"), oldest),
		Try: watchCommand(g),
	}

	if ago, ok := advancing[o.Key()]; ok {
		k.Why += " " + advanceText(ago)
	} else if isOld(o) {
		k.State = Stuck
		k.Why += " Its offset does not advance."
		k.Try += fmt.Sprintf("; klamm consume %s -o %d -p %d -n 1 shows its next record",
			o.Topic, max(o.Committed, o.Start), o.Partition)
	}

	return k
}

// startAdvice says how to give a group members again. The group of a query or a sink has none while it is paused.
func startAdvice(g groups.Description) string {
	if g.Query != "" {
		return "klamm sql 'SHOW QUERIES'   # shows whether it is paused or has failed"
	}

	remove := "if the group is no longer used: klamm group delete " + humanize.Quote(g.Group)
	if sink, ok := strings.CutPrefix(g.Group, "connect-"); ok {
		return fmt.Sprintf("klamm connect status %s, which may be paused; %s", humanize.Quote(sink), remove)
	}

	return "start the application; " + remove
}

// keeps returns the partitions that a member still has and must give up.
func keeps(m groups.Member) string {
	var kept []string
	for _, a := range m.Assigned {
		at := slices.IndexFunc(m.Target, func(t groups.Assignment) bool { return t.Topic == a.Topic })
		for _, p := range a.Partitions {
			if at < 0 || !slices.Contains(m.Target[at].Partitions, p) {
				kept = append(kept, fmt.Sprintf("%s/%d", a.Topic, p))
			}
		}
	}
	return strings.Join(kept, ", ")
}

// memberText names a member as people know it.
func memberText(client, host string) string { return fmt.Sprintf("%s at %s", client, host) }

// idle says which members read nothing.
func idle(g groups.Description) []Cause {
	var names []string
	partitions := 0
	for _, m := range g.Members {
		partitions += m.Partitions
		if m.Partitions == 0 {
			names = append(names, memberText(m.ClientID, m.Host))
		}
	}
	if len(names) == 0 || g.ProtocolType != "consumer" {
		return nil
	}
	if g.Query != "" && partitions == 0 { // views read their inputs directly, and their group only chooses the server
		return nil
	}

	why := fmt.Sprintf("%d of %s read nothing, because the group has only %s: %s.", len(names),
		humanize.Count(len(g.Members), "member"), humanize.Count(partitions, "partition"), humanize.Some(names, 3, "and others"))
	return []Cause{{State: Waiting, Why: why, Try: "add partitions, or run fewer members"}}
}

// uncommitted says where members have records, but have never committed. They may hang, or may have begun at the end.
func uncommitted(g groups.Description) []Cause {
	var names []string
	var unread int64
	for _, o := range g.Offsets {
		if o.Note == groups.NoCommit {
			names = append(names, fmt.Sprintf("%s/%d", o.Topic, o.Partition))
			unread += o.End - o.Start
		}
	}
	if len(names) == 0 {
		return nil
	}

	return []Cause{{
		State: Waiting,
		Why: fmt.Sprintf("It has not committed an offset in %s yet, so up to %s may be unread.",
			humanize.Some(names, 3, "and others"), humanize.Count(unread, "record")),
		Try: "klamm group members " + humanize.Quote(g.Group) + "   # shows which process to look at",
	}}
}

// groupFine says that nothing holds up a group.
func groupFine(g groups.Description) string {
	if len(g.Unknown) > 0 {
		return fmt.Sprintf("Its lag in %s is unknown. It has read everything else.", humanize.List(g.Unknown))
	}
	if len(g.Members) == 0 {
		return "It has no members, and has read everything."
	}
	return fmt.Sprintf("Nothing holds it up: it has %s, and has read everything.", humanize.Count(len(g.Members), "member"))
}

// transactionCause says what a transactional id waits for. offline are partitions without a leader in which its
// transaction has no marker yet.
func transactionCause(d kadm.DescribedTransaction, offline []kadm.PartitionDetail, now time.Time) Cause {
	id := humanize.Quote(d.TxnID)
	partitions := 0
	for _, of := range d.Topics {
		partitions += len(of)
	}
	open := now.Sub(time.UnixMilli(d.StartTimestamp))
	timeout := time.Duration(d.TimeoutMillis) * time.Millisecond
	switch {
	case d.State == txns.Ongoing && open > timeout+time.Minute:
		return Cause{
			State: Stuck,
			Why: fmt.Sprintf("It has been open for %s, although its timeout is %s. "+
				"Its coordinator, broker %d, should have aborted it.",
				humanize.Duration(open), humanize.Duration(timeout), d.Coordinator),
			Try: "klamm txn abort " + id,
		}
	case d.State == txns.Ongoing:
		return Cause{
			State: Waiting,
			Why: fmt.Sprintf("Its producer has had it open for %s, with %s. If it does not end it, it is aborted in %s.",
				humanize.Duration(open), humanize.Count(partitions, "partition"), humanize.Duration(max(timeout-open, 0))),
			Try: "klamm txn abort " + id + ", if the producer is gone",
		}
	case txns.IsOpen(d.State):
		what := map[bool]string{true: "committed", false: "aborted"}[d.State == "PrepareCommit"]
		if len(offline) > 0 {
			return Cause{
				State: Stuck,
				Why: fmt.Sprintf("It is %s, but %s no leader that could note it, so its producer cannot begin "+
					"another one.", what, haveText(len(offline), "partition")),
				Try: "see the partitions below",
			}
		}
		return Cause{
			State: Waiting,
			Why:   fmt.Sprintf("It is %s, and %s to note it.", what, haveText(partitions, "partition")),
			Try:   "klamm txn describe " + id + " --watch",
		}
	}
	return Cause{State: Moving, Why: fmt.Sprintf("It has no open transaction (state %s).", d.State)}
}

// haveText returns a number of things with the verb have.
func haveText(n int, noun string) string {
	return humanize.Count(n, noun) + humanize.Pick(n, " has", " have")
}

// streamsCauses returns why a streams group does not run all tasks of its application. groupCauses knows the rest.
func streamsCauses(g groups.Description, topics kadm.TopicDetails) (list []Cause) {
	if len(g.Members) == 0 {
		return nil
	}
	describe := describeCommand(g)
	running := map[string]bool{}
	var idle []string
	for _, m := range g.Members {
		if m.Tasks == nil {
			continue
		}
		for _, t := range m.Tasks.Active {
			running[t] = true
		}
		if len(m.Tasks.Active)+len(m.Tasks.Standby)+len(m.Tasks.Warmup) == 0 {
			idle = append(idle, memberText(m.ClientID, m.Host))
		}
	}
	tasks, missing := 0, []string{}
	for _, s := range g.Topology {
		var counts []string
		most, differ := 0, false
		for _, name := range s.Reads {
			n := len(topics[name].Partitions)
			switch {
			case n > 0:
				counts = append(counts, fmt.Sprintf("%s has %d", name, n))
				differ = differ || most > 0 && n != most
				most = max(most, n)
			case slices.ContainsFunc(g.Topology, func(o groups.Subtopology) bool { return slices.Contains(o.Writes, name) }):
				list = append(list, Cause{
					State: Stuck,
					Why: fmt.Sprintf("Its internal topic %s does not exist. The broker creates it at the next "+
						"heartbeat, unless that is refused.", name),
					Try: "see the application's log for the reason",
				})
			default:
				list = append(list, Cause{
					State: Stuck,
					Why:   fmt.Sprintf("It reads topic %s, which does not exist.", name),
					Try:   "klamm topic create " + humanize.Quote(name),
				})
			}
		}
		if g.State == "NotReady" && differ {
			list = append(list, Cause{
				State: Stuck,
				Why:   fmt.Sprintf("Topics that are joined need equally many partitions, but %s.", strings.Join(counts, " and ")),
				Try:   "klamm topic add-partitions NAME N",
			})
		}
		tasks += most
		for i := range most {
			if t := fmt.Sprintf("%s_%d", s.ID, i); !running[t] {
				missing = append(missing, t)
			}
		}
	}
	switch {
	case len(list) > 0:
	case g.State == "NotReady":
		list = append(list, Cause{
			State: Stuck,
			Why:   "It has not begun: some of its internal topics are missing, or do not fit its source topics.",
			Try:   "see the application's log for the topics",
		})
	case len(missing) > 0:
		list = append(list, Cause{
			State: Waiting,
			Why: fmt.Sprintf("No member runs %d of its %s, such as %s.",
				len(missing), humanize.Count(tasks, "task"), missing[0]),
			Try: "wait until the rebalance is over: " + describe + " --watch",
		})
	case len(idle) > 0 && g.State == "Stable":
		list = append(list, Cause{
			State: Waiting,
			Why: fmt.Sprintf("%d of %s have no task, because the application has only %d: %s.",
				len(idle), humanize.Count(len(g.Members), "member"), tasks, strings.Join(idle[:min(len(idle), 3)], ", ")),
			Try: "add partitions, or run fewer threads",
		})
	}

	return list
}
