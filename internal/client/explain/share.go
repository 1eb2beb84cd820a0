package explain

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/stuck"
)

// shareGroup explains a share group, and the partitions that hold it up.
func (e *explainer) shareGroup(ctx context.Context, g shares.Description, topics kadm.TopicDetails) error {
	var behind []kadm.PartitionDetail
	for _, o := range g.Offsets {
		if p, ok := topics[o.Topic].Partitions[o.Partition]; ok && (o.Lag == nil || *o.Lag > 0 || p.Leader < 0) {
			behind = append(behind, p)
		}
	}
	facts, err := e.look(ctx, behind)
	if err != nil {
		return err
	}
	const isolation = "share.isolation.level"
	query := settings.Query{Kind: kmsg.ConfigResourceTypeGroupConfig, Names: []string{g.Group}}
	config := settings.Describe(ctx, e.cl, query)[g.Group]
	deliveries := shares.Ask(ctx, e.cl, g.Group)
	rules := shareRules{committed: config != nil && config.Value(isolation) == "read_committed"}
	if config != nil && len(deliveries.Backlogs) > 0 {
		rules.maxRun = queue.MaxRun(map[string]string{queue.KeyMaxRun: config.Value(queue.KeyMaxRun)})
	}

	growing := e.findGrowths(ctx)
	open := g
	open.Offsets = slices.DeleteFunc(slices.Clone(g.Offsets), func(o shares.Offset) bool {
		return growing.holds(o.Topic, o.Partition)
	})

	found, held := shareCauses(open, deliveries, facts, rules, e.cl.Now())
	found = append(found, e.growthCauses(growing, facts)...)
	if k, isCopy := mirrorCause(ctx, e.cl, len(g.Members), facts); isCopy {
		found = []Cause{k}
	}
	if len(deliveries.Backlogs) > 0 && shares.IsPaused(config) {
		found = []Cause{pausedQueueCause(g.Group)}
	}

	hasStart := slices.ContainsFunc(g.Offsets, func(o shares.Offset) bool { return o.Start >= 0 })
	if len(found) == 0 && len(g.Members) == 0 && !hasStart {
		if k, isQueue := e.unservedCause(ctx, g.Group, topics); isQueue {
			found = []Cause{k}
		}
	}

	// It may have given up on some, so this does not say that it has processed them.
	fine := "It has no members, and no unfinished records."
	if len(g.Members) > 0 {
		fine = fmt.Sprintf("Nothing holds it up: it has %s, and no unfinished records.", humanize.Count(len(g.Members), "member"))
	}
	if dropped := droppedText(deliveries.Dropped); len(found) > 0 {
		found[len(found)-1].Why += dropped
	} else {
		fine += dropped
	}
	e.add("group", g.Group, found, fine)
	e.addPartitions(held)
	return nil
}

// droppedText returns a further sentence about records that a group has lost, or "". They do not hold it up.
func droppedText(dropped []shares.Dropped) string {
	if len(dropped) == 0 {
		return ""
	}

	var total int64
	for _, d := range dropped {
		total += d.Records
	}

	return fmt.Sprintf(" It has given up on at least %s after too many deliveries, such as offset %d of %s/%d, "+
		"with no dead letter topic to keep them. klamm share redrive returns them while their topic has them.",
		humanize.Count(total, "record"), dropped[0].Last, dropped[0].Topic, dropped[0].Partition)
}

// shareRules are the settings of a share group that change an explanation.
type shareRules struct {
	// committed says that it only gets committed records.
	committed bool
	// maxRun is 0 unless it is a queue with leases.
	maxRun time.Duration
}

// shareCauses returns what holds up a share group, and the partitions that do. all are facts about the partitions in which it is
// behind.
func shareCauses(g shares.Description, d shares.Deliveries, all []*facts, rules shareRules, now time.Time) (
	list []Cause, held []*facts,
) {
	describe := "klamm share describe " + humanize.Quote(g.Group)
	held = leaderless(all)
	if d.LetterProblem != "" && len(d.Backlogs) > 0 {
		list = append(list, Cause{
			State: Stuck,
			Why: fmt.Sprintf("Jobs that it gives up on stay in its topic, because %s cannot take them: %s.",
				d.LetterTopic, d.LetterProblem),
			Try: "klamm queue describe " + humanize.Quote(g.Group),
		})
	} else if d.LetterProblem != "" {
		list = append(list, Cause{State: Stuck,
			Why: fmt.Sprintf("Records that it gives up on last only as long as their topic keeps them, "+
				"because its dead letter topic %s cannot be used: %s.", d.LetterTopic, d.LetterProblem),
			Try: "klamm config explain errors.deadletterqueue.topic.name"})
	}
	if len(g.Members) == 0 {
		remove := "if the group is no longer used: klamm share delete "
		if len(d.Backlogs) > 0 {
			remove = "if the queue is no longer used: klamm queue delete "
		}
		if g.Lag != nil && *g.Lag > 0 {
			list = append(list, Cause{State: Stuck, Why: fmt.Sprintf("It has no members, so nobody processes the %s that it has not finished.", humanize.Count(*g.Lag, "record")),
				Try: "start its workers; " + remove + humanize.Quote(g.Group)})
		}
		return list, held
	}
	for _, b := range d.Blocked {
		list = append(list, Cause{
			State: Stuck,
			Why: fmt.Sprintf("In %s/%d, %s for a retry or for their key's turn, so later records are not delivered.",
				b.Topic, b.Partition, humanize.Count(b.Waiting, "record")+humanize.Pick(b.Waiting, " waits", " wait")),
			Try: "see why its workers fail, or klamm config explain klamm.share.max.waiting.records",
		})
	}
	list = append(list, holders(g, d.Records, rules.maxRun, now)...)
	for _, o := range g.Offsets {
		at := slices.IndexFunc(all, func(p *facts) bool { return p.Topic == o.Topic && p.Partition == o.Partition })
		asked := slices.ContainsFunc(d.Records, func(u shares.Unfinished) bool { return u.Topic == o.Topic && u.Partition == o.Partition })
		switch {
		case o.Lag == nil || *o.Lag == 0 || asked:
		case at >= 0 && rules.committed && all[at].stable >= 0 && all[at].stable < all[at].end && o.Start >= all[at].stable:
			list = append(list, Cause{State: Waiting, Why: fmt.Sprintf("In %s/%d, it has processed everything that is committed, up to offset %d.", o.Topic, o.Partition, o.Start)})
			held = append(held, all[at])
		case d.Known:
			list = append(list, Cause{State: Waiting, Why: fmt.Sprintf("No member has asked for the %s in %s/%d.", humanize.Count(*o.Lag, "record"), o.Topic, o.Partition), Try: "see whether its workers poll; " + describe + " --watch"})
		default:
			list = append(list, Cause{State: Waiting, Why: fmt.Sprintf("It has not finished %s in %s/%d.", humanize.Count(*o.Lag, "record"), o.Topic, o.Partition), Try: describe + " --watch"})
		}
	}
	return list, held
}

// holders says who holds records, which records wait, and which ones the group gives up on.
func holders(g shares.Description, records []shares.Unfinished, maxRun time.Duration, now time.Time) (list []Cause) {
	type load struct {
		shares.Unfinished // the one that was delivered most often
		count             int64
		until             int64
	}
	loads := map[string]*load{}
	var order []string
	for _, u := range records {
		who := u.Member
		switch {
		case u.GivenUp:
			who = " given up"
		case who == "":
			who = " released"
		}
		l := loads[who]
		if l == nil {
			l = &load{Unfinished: u}
			loads[who], order = l, append(order, who)
		}
		if l.count += u.Last - u.First + 1; u.Deliveries > l.Deliveries {
			l.Unfinished = u
		}
		l.until = max(l.until, u.Until)
	}
	slices.SortStableFunc(order, func(x, y string) int { return cmp.Compare(loads[y].Deliveries, loads[x].Deliveries) })
	for _, who := range order {
		l := loads[who]
		n, left := humanize.Count(l.count, "record"), time.Duration(l.until-now.UnixMilli())*time.Millisecond
		k := Cause{State: Waiting}
		switch {
		case l.GivenUp:
			k.Why = fmt.Sprintf("It gives up on %s, which %s being written to its dead letter topic.", n, humanize.Pick(l.count, "is", "are"))
		case l.Member == "" && left > 0:
			k.Why = fmt.Sprintf("%s released, and the last one is delivered again in %s.", wereText(l.count), humanize.Duration(left))
		case l.Member == "":
			k.Why = fmt.Sprintf("%s released, and no member has asked for more since.", wereText(l.count))
			k.Try = "see whether its workers poll"
		default:
			name := "Member " + l.Member
			if i := slices.IndexFunc(g.Members, func(m shares.Member) bool { return m.MemberID == l.Member }); i >= 0 {
				name = "Member " + memberText(g.Members[i].ClientID, g.Members[i].Host)
			}
			k.Why = fmt.Sprintf("%s has %s, and has not acknowledged %s.", name, n, humanize.Pick(l.count, "it", "them"))
			k.Try = "see what that worker does; without an answer, others get its records when its lock ends"
			if maxRun > 0 {
				k.Why += fmt.Sprintf(" Its lock is extended while it lives, up to the max run of %s.", humanize.Duration(maxRun))
			} else if left > 0 {
				k.Why += fmt.Sprintf(" Its lock ends in %s.", humanize.Duration(left))
			}
		}
		if l.Deliveries >= stuck.ManyDeliveries && !l.GivenUp {
			k.State = Stuck
			k.Why += fmt.Sprintf(" Offset %d of %s/%d has been delivered %d times.", l.First, l.Topic, l.Partition, l.Deliveries)
			k.Try = strings.TrimPrefix(fmt.Sprintf("%s; klamm consume %s -o %d -p %d -n 1 shows the record", k.Try, l.Topic, l.First, l.Partition), "; ")
		}
		list = append(list, k)
	}
	return list
}

// wereText returns a number of records with the verb were.
func wereText(n int64) string { return humanize.Count(n, "record") + humanize.Pick(n, " was", " were") }
