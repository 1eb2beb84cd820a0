// Package explain says in a sentence why a partition, a group, a transaction or a SQL query does not move, and what to do.
package explain

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/client/txns"
)

// The states of what was examined.
const (
	Moving  = "ok"      // nothing holds it up
	Waiting = "waiting" // it waits for something that ends by itself
	Stuck   = "stuck"   // somebody has to do something
)

// Cause is one reason why something does not move, or that it does.
type Cause struct {
	Kind  string `json:"kind"` // partition, group, txn, query or job
	Name  string `json:"name"`
	State string `json:"state"` // ok, waiting or stuck
	Why   string `json:"why"`
	Try   string `json:"try"` // a command or a sentence, or empty
}

// Kinds are the words that say what a name means.
var Kinds = []string{"partition", "group", "txn", "query"}

// explainer finds causes.
type explainer struct {
	cl     *client.Client
	causes []Cause
	down   map[int32]string // brokers that do not answer; nil unless there is no controller, which leaves the metadata stale
	watch  *Watch           // nil if it may wait for commits

	sqlServer string // a URL, or ""
}

// Group explains a group of any type, and the partitions that hold it up.
func Group(ctx context.Context, cl *client.Client, name string) ([]Cause, error) {
	return Name(ctx, cl, "group", name)
}

// Name explains a topic, a partition such as orders:3, a group or a transactional id. kind is one of Kinds, or empty for
// everything that has the name.
func Name(ctx context.Context, cl *client.Client, kind, name string) ([]Cause, error) {
	return NameWithServer(ctx, cl, "", kind, name)
}

// NameWithServer is Name with the URL of a SQL server, or "". It asks that if the name is the id of a query.
func NameWithServer(ctx context.Context, cl *client.Client, sqlServer, kind, name string) ([]Cause, error) {
	if kind != "" && !slices.Contains(Kinds, kind) {
		return nil, failure.Invalid("%s is not a kind of thing; it must be partition, group, txn or query", kind)
	}
	e := &explainer{cl: cl, sqlServer: sqlServer}
	if down, leaderless := cl.Config.Outage(ctx); leaderless {
		e.down = down
	}
	var missing, refused error
	found := false
	for _, of := range []struct {
		kind    string
		explain func(context.Context, string) error
	}{{"partition", e.partitions}, {"group", e.group}, {"txn", e.transaction}, {"query", e.query}} {
		if kind != "" && kind != of.kind || found && of.kind == "query" { // a server that is down should delay nothing else
			continue
		}
		err := of.explain(ctx, name)
		switch {
		case err == nil:
			found = true
		case kind == "" && failure.From(err).Code == failure.CodeNotFound:
			if missing == nil || strings.HasPrefix(failure.From(err).Try, "did you mean") {
				missing = err
			}
		case refused == nil: // Apache Kafka does not know its groups before somebody uses the first one
			refused = err
		}
	}
	if (kind == "" || kind == "group") && e.down == nil && e.stoppedJob(ctx, name) {
		found = true
	}
	if found {
		return e.result(), nil
	}
	if refused != nil {
		return nil, refused
	}
	f := failure.From(missing)
	f.What = fmt.Sprintf("there is no topic, partition, group or transactional id %s", name)
	return nil, f
}

// result returns the causes, after the lack of a controller if there is none.
func (e *explainer) result() []Cause {
	if e.down == nil || len(e.causes) == 0 {
		return e.causes
	}

	k := Cause{
		Kind:  e.causes[0].Kind,
		Name:  e.causes[0].Name,
		State: Stuck,
		Why:   "There is no active controller, so no leader can be elected, and what the brokers report may be out of date.",
		Try:   "start the missing nodes; klamm cluster health shows the state of the cluster",
	}
	if len(e.down) > 0 {
		k.Why += " Also, " + brokersText(slices.Sorted(maps.Keys(e.down)), "does", "do") + " not answer."
	}
	return append([]Cause{k}, e.causes...)
}

// add adds the causes that make something stand still, or fine if there are none.
func (e *explainer) add(kind, name string, found []Cause, fine string) {
	if len(found) == 0 {
		found = []Cause{{State: Moving, Why: fine}}
	}
	for _, k := range found {
		k.Kind, k.Name = kind, name
		e.causes = append(e.causes, k)
	}
}

// partitions explains one partition, or all partitions of a topic.
func (e *explainer) partitions(ctx context.Context, name string) error {
	details, err := e.cl.Admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return failure.Wrap(err, "could not list the partitions")
	}
	text := name
	topic, index, _ := humanize.CutLast(name, "-")
	isNumber := index != "" && strings.Trim(index, "0123456789") == ""
	if isNumber && !details.Has(name) && details.Has(topic) {
		text = topic + ":" + index // as logs and directories name it
	}
	want, err := topics.ParseSelections([]string{text})
	if err != nil {
		return err
	}
	list, fails := topics.Select(ctx, e.cl, details, want)
	if len(fails) > 0 {
		return fails[0]
	}
	facts, err := e.look(ctx, list)
	if err != nil {
		return err
	}
	if held := e.growthCauses(e.findGrowths(ctx), facts); len(held) > 0 {
		e.add("partition", name, held, "")
	}
	fine := 0
	for _, p := range facts {
		if found := p.causes(); len(found) > 0 || len(facts) == 1 {
			e.add("partition", p.name(), found, p.fine())
		} else {
			fine++
		}
	}
	if fine > 0 {
		e.add("partition", name, nil, fmt.Sprintf("%d of %s have a leader, all replicas in sync, and no open transaction.",
			fine, humanize.Count(len(facts), "partition")))
	}
	return nil
}

// group explains a group, and the partitions that hold it up.
func (e *explainer) group(ctx context.Context, name string) error {
	pages, fails := groups.Describe(ctx, e.cl, []string{name}, groups.WithTimes)
	topics, err := e.cl.Admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return failure.Wrap(err, "could not list the partitions")
	}
	if len(fails) > 0 {
		if shared, _ := shares.Describe(ctx, e.cl, []string{name}); len(shared) > 0 {
			return e.shareGroup(ctx, shared[0], topics)
		}
		if fails[0].Code == failure.CodeNotFound {
			if k, isQueue := e.unservedCause(ctx, name, topics); isQueue {
				e.add("group", name, []Cause{k}, "")
				return nil
			}
		}
		return fails[0]
	}

	causes, err := e.causesOfGroups(ctx, pages, topics)
	e.causes = append(e.causes, causes[name]...)
	return err
}

// causesOfGroups returns at least one cause for each group, followed by the causes in the partitions that hold it up.
func (e *explainer) causesOfGroups(
	ctx context.Context, all []groups.Description, topics kadm.TopicDetails,
) (map[string][]Cause, error) {
	behind := map[string]kadm.TopicsSet{}
	var union kadm.TopicsSet
	var partitions []kadm.PartitionDetail
	for _, g := range all {
		var own kadm.TopicsSet
		for _, o := range g.Offsets {
			p, exists := topics[o.Topic].Partitions[o.Partition]
			if !exists || o.Lag == 0 && p.Leader >= 0 {
				continue
			}

			own.Add(o.Topic, o.Partition)
			if !union.Lookup(o.Topic, o.Partition) {
				union.Add(o.Topic, o.Partition)
				partitions = append(partitions, p)
			}
		}
		behind[g.Group] = own
	}

	known, err := e.look(ctx, partitions)
	if err != nil {
		return nil, err
	}

	advances := e.findAdvancing(ctx, all)
	growing := e.findGrowths(ctx)
	jobs := sync.OnceValue(func() owners { return findOwners(ctx, e.cl) })

	causes := map[string][]Cause{}
	for _, g := range all {
		own := slices.DeleteFunc(slices.Clone(known), func(p *facts) bool {
			return !behind[g.Group].Lookup(p.Topic, p.Partition)
		})
		found, held := groupCauses(growing.withoutHeld(g), own, advances[g.Group])
		found = slices.Concat(streamsCauses(g, topics), found, eventTimeCauses(g), e.growthCauses(growing, own))
		if len(found) > 0 && g.Lag > 0 && worst(found).State == Stuck && jobs().isPaused(g.Group) {
			found = []Cause{jobs().pausedCause(g)}
		}
		if len(found) > 0 && g.Lag > 0 && len(held) == 0 && worst(found).State == Stuck &&
			jobs().isBuffering(g.Group, len(g.Members)) {
			found = []Cause{jobs().bufferingCause(g)}
		}
		if k, isCopy := mirrorCause(ctx, e.cl, len(g.Members), own); isCopy {
			found = []Cause{k}
		}
		if k, isScheduler := schedulerCause(ctx, e.cl, g.Group); isScheduler {
			found = []Cause{k}
		}

		var one explainer
		one.add("group", g.Group, found, groupFine(g))
		one.addPartitions(held)
		causes[g.Group] = one.causes
	}
	return causes, nil
}

// transaction explains a transactional id, and the partitions that its end waits for.
func (e *explainer) transaction(ctx context.Context, id string) error {
	d := txns.Describe(ctx, e.cl, []string{id})[id]
	switch {
	case errors.Is(d.Err, kerr.TransactionalIDNotFound):
		return failure.NotFound("transactional id", id, "klamm txn list")
	case d.Err != nil:
		return failure.Wrap(d.Err, "could not describe transactional id %s", id)
	}
	var list []kadm.PartitionDetail
	if d.State != txns.Ongoing && txns.IsOpen(d.State) {
		topics, err := e.cl.Admin.ListTopicsWithInternal(ctx)
		if err != nil {
			return failure.Wrap(err, "could not list the partitions")
		}
		for _, t := range d.Topics.Sorted() {
			for _, i := range t.Partitions {
				if p, ok := topics[t.Topic].Partitions[i]; ok && p.Leader < 0 {
					list = append(list, p)
				}
			}
		}
	}
	k := transactionCause(d, list, e.cl.Now())
	e.add("txn", id, []Cause{k}, "")
	facts, err := e.look(ctx, list)
	if err != nil {
		return err
	}
	e.addPartitions(facts)
	return nil
}

// addPartitions adds what holds up partitions.
func (e *explainer) addPartitions(all []*facts) {
	for _, p := range all {
		e.add("partition", p.name(), p.causes(), p.fine())
	}
}
