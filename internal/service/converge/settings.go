package converge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/security/team"
)

// planSettings plans all that package reconcile can compare.
func (p *planner) planSettings(ctx context.Context) error {
	known := len(p.problems)
	p.checkQueues(ctx)
	p.checkCollisions()
	for _, name := range sortedKeys(p.want.Topics) {
		p.checkTopic(name)
		p.completeTopic(name)
	}

	changes := reconcile.Compare(p.want, p.state, &reconcile.Prune{Key: isRemovable})
	for _, c := range changes {
		if mirror := mirrorOf(p.state.Topics[c.Name]); mirror != "" && c.Kind == reconcile.KindTopic {
			p.refuse(p.placeOf(c, ""), "topic %s differs, and mirror %s copies its settings; change it in the source",
				c.Name, mirror)
		}
	}

	p.checkNewLimits(changes)
	if len(p.problems) == known && !p.CompareOnly { // the brokers would repeat those problems
		p.validate(ctx, changes)
	}

	for _, kind := range []reconcile.Kind{
		reconcile.KindBrokers, reconcile.KindTopic, reconcile.KindGroup, reconcile.KindQuota, reconcile.KindACL,
	} {
		batch := slices.DeleteFunc(slices.Clone(changes), func(c reconcile.Change) bool { return c.Kind != kind })
		p.addSettings(batch, p.describe)
	}
	return nil
}

// isRemovable reports whether a declared object loses a key that the files do not give it. A pause is an operator's
// response to an incident, which the next deployment must not end.
func isRemovable(kind reconcile.Kind, _, key string) bool {
	return kind != reconcile.KindBrokers && !copying.Cluster.Drops(key) && !team.IsKey(key) && key != queue.KeyPaused
}

func (p *planner) addSettings(changes []reconcile.Change, describe func(reconcile.Change) *Change) {
	p.addAll(client.Map(changes, describe), func(ctx context.Context) []error {
		errs := make([]error, len(changes))
		for i, result := range reconcile.Apply(ctx, p.Client, changes, reconcile.Options{KeepOrder: true}) {
			if result.Err != nil {
				errs[i] = result.Failure("")
			}
		}
		return errs
	})
}

func (p *planner) describe(c reconcile.Change) *Change {
	if c.Kind == reconcile.KindTopic || c.Kind == reconcile.KindGroup {
		if name := p.queueOf[c.Name]; name != "" && !has(p.state.Topics, name) && !p.exists(c) {
			return p.newQueue(name)
		}
	}

	change := &Change{Action: Update, Kind: string(c.Kind), Name: c.Name}
	if c.Action == reconcile.Create {
		change.Action = Create
	}

	switch {
	case c.Kind == reconcile.KindBrokers:
		change.Kind = string(manifest.Defaults)
		if change.Loss = p.defaultsLoss(); change.Loss != "" {
			change.Confirm = change.Kind
		}
	case c.Kind == reconcile.KindTopic && c.Action == reconcile.Create:
		change.Details = shape(p.want.Topics[c.Name])
	case c.Kind == reconcile.KindTopic:
		if c.Partitions != c.OldPartitions {
			change.Details = []string{fmt.Sprintf("partitions: %d -> %d, so keys may get another one",
				c.OldPartitions, c.Partitions)}
		}
		if change.Loss = p.topicLoss(c.Name, p.want.Topics[c.Name].Configs); change.Loss != "" {
			change.Confirm = c.Name
		}
	}

	change.Details = append(change.Details, differences(c.Old, c.Set)...)
	return change
}

// exists reports whether the topic or the group of a change has settings already.
func (p *planner) exists(c reconcile.Change) bool {
	if c.Kind == reconcile.KindGroup {
		return has(p.state.Groups, c.Name) || !has(p.files.Queues, c.Name)
	}
	return has(p.state.Topics, c.Name)
}

// newQueue returns the one change that stands for all parts of a new queue.
func (p *planner) newQueue(name string) *Change {
	q := p.files.Queues[name]
	change := p.changeOf("queue", name)
	change.Action = Create
	change.Details = append(shape(q.Topic), differences(nil, merged(q.Configs, q.Group))...)
	return change
}

func shape(t reconcile.Topic) (details []string) {
	if t.Partitions > 0 {
		details = append(details, fmt.Sprint("partitions: ", t.Partitions))
	}
	if t.Replicas > 0 {
		details = append(details, fmt.Sprint("replicas: ", t.Replicas))
	}
	return details
}

// validate asks the brokers whether they would accept the changes.
func (p *planner) validate(ctx context.Context, changes []reconcile.Change) {
	pending := map[string]reconcile.Change{}
	for _, c := range changes {
		if c.Kind == reconcile.KindTopic {
			pending[c.Name] = c
		}
	}

	// Brokers cannot judge a key that names a topic which the plan has yet to create or change.
	trials := client.Map(changes, func(c reconcile.Change) reconcile.Change {
		if target, ok := pending[c.Target]; ok && c.Action == reconcile.Create {
			p.checkDelayTopic(c, target)
			c.Set = merged(c.Set)
			c.Target = ""
			delete(c.Set, delay.KeyTarget)
		}
		if has(pending, c.Set[queues.KeyDeadTopic]) {
			c.Set = merged(c.Set)
			delete(c.Set, queues.KeyDeadTopic)
		}
		if c.Kind == reconcile.KindGroup && has(p.files.Queues, c.Name) && !p.isQueue(c.Name) {
			others, err := queues.WithoutWideLimits(c.Set)
			p.check(p.placeOf(c, ""), err)
			c.Set = others
		}
		return c
	})

	for _, r := range reconcile.Apply(ctx, p.Client, trials, reconcile.Options{DryRun: true, KeepOrder: true}) {
		if _, isChanging := p.newLimitsOf(r.Name); isChanging && errors.Is(r.Err, kerr.PolicyViolation) {
			continue // checkNewLimits has applied those that count
		}
		if r.Err != nil {
			p.refuse(p.placeOf(r.Change, settings.RefusedKey(failure.Message(r.Err))), "%v", r.Failure(""))
		}
	}
}

func (p *planner) checkDelayTopic(c, target reconcile.Change) {
	if c.Partitions > 0 && target.Partitions > 0 && c.Partitions != target.Partitions {
		p.refuse(p.placeOf(c, ""), "delay topic %s needs the %d partitions of its target", c.Name, target.Partitions)
	}

	needed := reconcile.Values(delay.NeededConfigs())
	for _, key := range needed.Keys() {
		if value, ok := c.Set[key]; ok && value != needed[key] {
			p.refuse(p.placeOf(c, key), "delay topic %s needs %s=%s; leave the key out", c.Name, key, needed[key])
		}
	}
}

// placeOf returns where the files have the object of a change, or one of its keys.
func (p *planner) placeOf(c reconcile.Change, key string) manifest.Place {
	inQueue := p.files.Place(manifest.Queues, p.queueOf[c.Name], key)

	switch c.Kind {
	case reconcile.KindTopic:
		return cmp.Or(p.files.Place(manifest.Topics, c.Name, key), inQueue)
	case reconcile.KindGroup:
		return cmp.Or(p.files.Place(manifest.Groups, c.Name, key), inQueue)
	case reconcile.KindQuota:
		return p.files.Place(manifest.Quotas, reconcile.EntityKey(c.Entity), "")
	}
	return p.files.Place(manifest.Defaults, c.Name, key)
}
