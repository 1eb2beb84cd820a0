package explain

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/client/txns"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// facts are what brokers say about a partition.
type facts struct {
	kadm.PartitionDetail
	up     map[int32]bool // brokers that serve clients
	stale  bool           // there is no controller to replace those that do not
	minISR int            // 0 if unknown
	end    int64          // high watermark; -1 if unknown
	stable int64          // last stable offset; -1 if unknown
	sizes  map[int32]int64
	open   []txns.Open
	// unexamined is why open is unknown, or nil.
	unexamined error

	damage []damagedPlace
	// trimmable says that its cleanup policy allows deleting the oldest records.
	trimmable bool
	voters    health.Quorum // known only if replicas are out of sync or without a leader

	tiered    bool
	storeless []int32 // replicas of a tiered partition whose brokers have no store
	// otherStore are those whose brokers' store differs from the others'.
	otherStore []int32
	// unreadable is nil unless the leader's reads from the store fail.
	unreadable *tiering.Failure
}

func (p *facts) name() string { return fmt.Sprintf("%s/%d", p.Topic, p.Partition) }

// detailsTimeout limits requests that only add details.
const detailsTimeout = 5 * time.Second

// look asks the brokers about partitions.
func (e *explainer) look(ctx context.Context, list []kadm.PartitionDetail) ([]*facts, error) {
	if len(list) == 0 {
		return nil, nil
	}
	brokers, err := e.cl.Admin.ListBrokers(ctx)
	if err != nil {
		return nil, failure.Wrap(err, "could not list the brokers")
	}
	up := map[int32]bool{}
	for _, b := range brokers {
		up[b.NodeID] = e.down[b.NodeID] == ""
	}
	names := topics.SetOf(list).Topics()
	configs := settings.Describe(ctx, e.cl, settings.Query{
		Kind:  kmsg.ConfigResourceTypeTopic,
		Names: names,
		Keys:  []string{"min.insync.replicas", "cleanup.policy", "remote.storage.enable"},
	})
	// A partition without a leader has no offsets. The others are shown all the same.
	some, cancel := context.WithTimeout(ctx, detailsTimeout)
	defer cancel()
	ends, _ := e.cl.Admin.ListEndOffsets(some, names...)
	stable, _ := e.cl.Admin.ListCommittedOffsets(some, names...)
	all := make([]*facts, len(list))
	held, thin := kadm.TopicsSet{}, kadm.TopicsSet{}
	for i, d := range list {
		p := &facts{PartitionDetail: d, up: up, stale: e.down != nil, end: -1, stable: -1, sizes: map[int32]int64{}}
		for _, id := range p.down(d.Replicas) {
			if p.stale && e.down[id] == "" {
				e.down[id] = "an unknown address" // the brokers list it no longer
			}
		}
		if n, ok := configs[d.Topic].Int("min.insync.replicas"); ok {
			p.minISR = int(n)
		}
		p.trimmable = strings.Contains(configs[d.Topic].Value("cleanup.policy"), "delete")
		p.tiered = configs[d.Topic].Value("remote.storage.enable") == "true"
		if o, ok := ends.Lookup(d.Topic, d.Partition); ok && o.Err == nil {
			p.end = o.Offset
		}
		if o, ok := stable.Lookup(d.Topic, d.Partition); ok && o.Err == nil {
			p.stable = o.Offset
		}
		if p.stable >= 0 && p.stable < p.end {
			held.Add(d.Topic, d.Partition)
		}
		if len(d.ISR) < len(d.Replicas) {
			thin.Add(d.Topic, d.Partition)
		}
		all[i] = p
	}
	if len(thin) > 0 || slices.ContainsFunc(list, func(d kadm.PartitionDetail) bool { return d.Leader < 0 }) {
		ctx, cancel := context.WithTimeout(ctx, detailsTimeout)
		defer cancel()
		voters, _ := health.AskQuorumOnce(ctx, e.cl) // only for the advice
		for _, p := range all {
			p.voters = voters
		}
	}
	if len(held) > 0 {
		open, refused := txns.Examine(ctx, e.cl, held)
		for _, p := range all {
			for _, r := range refused {
				if r.Topic == p.Topic && r.Partition == p.Partition {
					p.unexamined = r.Err
				}
			}
			for _, o := range open {
				if o.Topic == p.Topic && o.Partition == p.Partition {
					p.open = append(p.open, o)
				}
			}
		}
	}
	if len(thin) > 0 {
		dirs := e.cl.LogDirs(some, thin) // brokers that are down do not answer
		for _, of := range dirs {
			of.EachPartition(func(d kadm.DescribedLogDirPartition) {
				for _, p := range all {
					if p.Topic == d.Topic && p.Partition == d.Partition && !d.IsFuture {
						p.sizes[d.Broker] = d.Size
					}
				}
			})
		}
	}
	e.addTiers(ctx, names, all)
	e.addDamage(ctx, all)
	return all, nil
}

// causes returns what holds up writers and readers of the partition, the worst first.
func (p *facts) causes() (list []Cause) {
	if down := p.down(p.ISR); p.stale && len(down) > 0 {
		return []Cause{{State: Stuck, Try: p.start(down[0]),
			Why: "It waits for a controller: " + brokersText(down, "is", "are") +
				" down, but still listed as in sync, so writes cannot be committed."}}
	}
	if p.Leader < 0 {
		return []Cause{p.headless()}
	}

	list = p.damageCauses()
	if p.unreadable != nil {
		list = append(list, p.unreadableTier())
	}

	var away []int32
	for _, id := range p.Replicas {
		if !slices.Contains(p.ISR, id) {
			away = append(away, id)
		}
	}
	if p.minISR > 0 && settings.RefusesAcksAll(p.PartitionDetail, p.minISR) {
		list = append(list, Cause{
			State: Stuck,
			Why: fmt.Sprintf("Writers with acks=all are refused: %s in sync, and min.insync.replicas is %d. %s",
				areText(len(p.ISR), "replica"), p.minISR, p.replicas(away)),
			Try: p.tryBrokers(away),
		})
	} else if len(away) > 0 {
		k := Cause{State: Waiting, Why: fmt.Sprintf("It can be written and read, but only %d of %d replicas %s in sync. %s",
			len(p.ISR), len(p.Replicas), humanize.Pick(len(p.ISR), "is", "are"), p.replicas(away)), Try: p.tryBrokers(away)}
		if len(p.down(away)) > 0 {
			k.State = Stuck
		}
		list = append(list, k)
	}
	if p.stable >= 0 && p.stable < p.end {
		list = append(list, p.held())
	}
	return list
}

// areText returns a number of things with its verb.
func areText(n int, noun string) string {
	return humanize.Count(n, noun) + humanize.Pick(n, " is", " are")
}

// down returns those of some brokers that do not serve clients.
func (p *facts) down(ids []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return p.up[id] })
}

// headless says why there is no leader.
func (p *facts) headless() Cause {
	if k, ok := p.headlessTiered(); ok && p.tiered {
		return k
	}

	down, back := p.down(p.Replicas), p.down(p.ISR)
	k := Cause{State: Stuck}
	switch {
	case len(down) == 0 && len(p.ISR) == 0 && len(p.Replicas) == 1:
		k.Why = "It has no leader: its only replica has lost its data."
		k.Try = fmt.Sprintf("bring back its old disk; if that is impossible: klamm partition elect %s:%d --unclean, "+
			"after which the partition starts again empty", p.Topic, p.Partition)
	case len(down) == 0 && len(p.ISR) == 0: // a replica leaves the last place only when its broker comes back without its data
		k.Why = "It has no leader: the only replica that had everything has lost its data, and the others may lack " +
			"its last records."
		k.Try = fmt.Sprintf("bring back its old disk; if that is impossible: klamm partition elect %s:%d --unclean, "+
			"which continues with the records of another replica", p.Topic, p.Partition)
	case len(down) == 0:
		k.Why = "It has no leader, although " + brokersText(p.Replicas, "runs", "run") +
			". Their disks may have failed, or the election is under way."
		k.Try = "klamm cluster health"
	case len(p.Replicas) == 1:
		k.Why = "It has no leader: " + brokersText(down, "is", "") + " down, and has its only replica."
		k.Try = p.start(down[0]) + "; if its disk is lost, the partition can only start again empty"
	case len(back) == 0:
		k.Why = "It has no leader: " + brokersText(down, "is", "are") +
			" down, and no other replica has everything that was acknowledged."
		k.Try = p.start(down[0])
	default:
		k.Why = "It has no leader: " + brokersText(back, "is", "are") +
			" down, and only there is everything that was acknowledged."
		k.Try = fmt.Sprintf("%s; if it never comes back: klamm partition elect %s:%d --unclean, which can lose records",
			p.start(back[0]), p.Topic, p.Partition)
	}
	return k
}

// start says how to bring back a node that is down.
func (p *facts) start(id int32) string {
	return p.voters.StartAdvice(id, fmt.Sprintf("start node %d", id))
}

// brokersText names brokers with a verb in the singular or the plural.
func brokersText(ids []int32, one, many string) string {
	if len(ids) == 1 {
		return fmt.Sprintf("broker %d %s", ids[0], one)
	}
	texts := humanize.IDTexts(ids)
	return fmt.Sprintf("brokers %s and %s %s", strings.Join(texts[:len(texts)-1], ", "), texts[len(texts)-1], many)
}

// replicas says why replicas are not in sync.
func (p *facts) replicas(away []int32) string {
	var parts []string
	if down := p.down(away); len(down) > 0 {
		parts = append(parts, brokersText(down, "is", "are")+" down")
	}
	for _, id := range away {
		size, known := p.sizes[id]
		less := p.sizes[p.Leader] - size
		switch {
		case !p.up[id]: // named above
		case known && less > 0:
			parts = append(parts, fmt.Sprintf("broker %d still has to copy about %s", id, humanize.Bytes(less)))
		default:
			parts = append(parts, fmt.Sprintf("broker %d runs, but is not in sync", id))
		}
	}
	text := strings.Join(parts, "; ")
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + text[1:] + "."
}

// tryBrokers says what to do about replicas that are not in sync.
func (p *facts) tryBrokers(away []int32) string {
	if down := p.down(away); len(down) > 0 {
		return fmt.Sprintf("%s; if it never comes back: klamm node drain %d", p.start(down[0]), down[0])
	}
	return "klamm partition list --problems --watch; if a replica does not catch up, look for " +
		"replica_truncation_refused in its broker's log, " +
		`and see "When a follower refuses to truncate" in docs/operate/clusters.md`
}

// held says which transaction readers of committed records wait for.
func (p *facts) held() Cause {
	wait := fmt.Sprintf("Readers of committed records wait at offset %d, %s before the end", p.stable,
		humanize.Count(p.end-p.stable, "offset"))
	if p.unexamined != nil {
		why := fmt.Sprintf("%s, for an open transaction. It is unknown which: %s.", wait, health.ErrorText(p.unexamined))
		return Cause{State: Waiting, Why: why, Try: "klamm txn list"}
	}
	if len(p.open) == 0 {
		return Cause{State: Waiting, Why: wait + ", until the end of a transaction is replicated."}
	}
	o := slices.MinFunc(p.open, func(x, y txns.Open) int { return int(min(max(x.Start-y.Start, -1), 1)) })
	switch o.Finding {
	case txns.Hanging:
		if o.MaybeCommitted {
			return Cause{State: Stuck, Try: o.Remedy(),
				Why: fmt.Sprintf("%s, for a transaction of producer %d that may have been committed and lost its marker.",
					wait, o.ProducerID)}
		}
		return Cause{State: Stuck, Why: fmt.Sprintf("%s, for a transaction of producer %d that no coordinator "+
			"knows. It began at offset %d, and nobody will end it.", wait, o.ProducerID, o.Start),
			Try: fmt.Sprintf("klamm txn abort --hanging %s:%d", p.Topic, p.Partition)}
	case txns.Unknown:
		return Cause{
			State: Waiting,
			Why:   fmt.Sprintf("%s, for a transaction of producer %d. Its coordinator does not answer.", wait, o.ProducerID),
			Try:   "klamm cluster health",
		}
	}
	k := Cause{
		State: Waiting,
		Why:   fmt.Sprintf("%s, because transaction %s has been open for %s.", wait, o.TransactionalID, age(o.OpenSeconds)),
		Try:   "klamm txn describe " + humanize.Quote(o.TransactionalID),
	}
	if o.State == txns.Ongoing {
		k.Why += fmt.Sprintf(" It is aborted after %s.", humanize.Duration(o.Timeout))
	}
	if o.Finding == txns.Late {
		k.State, k.Try = Stuck, "klamm explain txn "+humanize.Quote(o.TransactionalID)
	}
	return k
}

// age formats an age in seconds for people.
func age(s *float64) string { return humanize.Or(s, "an unknown time", humanize.Seconds) }

// fine says that nothing holds up the partition.
func (p *facts) fine() string {
	n := "its replica is"
	if len(p.Replicas) > 1 {
		n = fmt.Sprintf("all %d replicas are", len(p.Replicas))
	}
	return fmt.Sprintf("Nothing holds it up: broker %d leads it, %s in sync, and no transaction is open. "+
		"It ends at offset %d.", p.Leader, n, p.end)
}

// leaderless returns the partitions that have no leader.
func leaderless(all []*facts) []*facts {
	return slices.DeleteFunc(slices.Clone(all), func(p *facts) bool { return p.Leader >= 0 })
}
