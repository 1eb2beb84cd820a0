package converge

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// expandQueues turns the files into settings, in which a queue is three topics and a group.
func (p *planner) expandQueues(ctx context.Context) error {
	p.queueOf = map[string]string{}
	p.want = reconcile.Settings{
		Topics:  map[string]reconcile.Topic{},
		Brokers: p.files.Brokers,
		Groups:  maps.Clone(p.files.Groups),
		ACLs:    p.files.ACLs,
	}
	for _, key := range sortedKeys(p.files.Quotas) {
		p.want.Quotas = append(p.want.Quotas, p.files.Quotas[key])
	}

	for _, name := range sortedKeys(p.files.Topics) {
		if isOfBrokers(name) {
			p.warn("%s: topic %s is skipped, because the brokers manage it", p.files.Place(manifest.Topics, name, ""), name)
			continue
		}

		t := p.files.Topics[name]
		t.Configs = merged(t.Configs)
		p.want.Topics[name] = t
	}

	if len(p.files.Queues) > 0 {
		prefix := queues.DeadPrefix(ctx, p.Client)
		for _, name := range sortedKeys(p.files.Queues) {
			p.expandQueue(name, prefix)
		}
	}
	return nil
}

func (p *planner) expandQueue(name, deadPrefix string) {
	q := p.files.Queues[name]
	at := p.files.Place(manifest.Queues, name, "")
	if has(p.want.Topics, name) || has(p.want.Groups, name) {
		p.refuse(at, "queue %s is also a topic or a group in the files; use the queue's config and group-config", name)
	}

	p.want.Groups[name] = merged(queues.GroupDefaults(deadPrefix+name), q.Group)
	for _, part := range partsOf(name, p.want.Groups[name][queues.KeyDeadTopic], q) {
		t, isDeclared := p.want.Topics[part.Topic]
		if !isDeclared {
			t = reconcile.Topic{Partitions: part.Partitions, Replicas: q.Replicas, Configs: part.Configs}
			p.queueOf[part.Topic] = name
		}
		if t.Partitions < 0 && part.Key == delay.KeyTarget {
			t.Partitions = q.Partitions
		}

		t.Configs[part.Key] = part.Configs[part.Key]
		if owner := part.Configs[delay.KeyOwner]; owner != "" {
			t.Configs[delay.KeyOwner] = owner
		}
		p.want.Topics[part.Topic] = t
	}
}

// partsOf returns the topics of a queue, as they are unless the files declare them too.
func partsOf(name, deadTopic string, q manifest.Queue) []queues.Part {
	parts := queues.Parts(name, deadTopic, queues.Spec{Partitions: q.Partitions, Topic: q.Configs})
	for i, part := range parts {
		if part.Key != delay.KeyTarget {
			continue
		}

		parts[i].Partitions = q.Partitions
		if q.Owner != "" {
			part.Configs[delay.KeyOwner] = q.Owner
		}
	}
	return parts
}

// checkQueues refuses a queue whose names are in use for something else.
func (p *planner) checkQueues(ctx context.Context) {
	for _, name := range sortedKeys(p.files.Queues) {
		if !queue.IsQueue(p.state.Topics[name].Configs) || p.state.Groups[name][queues.KeyDeadTopic] == "" {
			err := queues.CheckFree(ctx, p.Client, name)
			if isCode(err, failure.CodeNotHere) {
				err = failure.Invalid("queue %s needs Klamm's brokers", name)
			}
			p.check(p.files.Place(manifest.Queues, name, ""), err)
		}
	}
}

// completeQueues decides on the max-run of the queues whose files leave it out. Each has leases, unless somebody has chosen
// a fixed lock for it with 0.
func (p *planner) completeQueues(context.Context) error {
	for _, name := range sortedKeys(p.files.Queues) {
		want, have := p.want.Groups[name], p.state.Groups[name]

		switch maxRun := have[queue.KeyMaxRun]; {
		case has(want, queue.KeyMaxRun):
		case p.isQueue(name) && maxRun == "0":
			want[queue.KeyMaxRun] = maxRun
		case !p.isQueue(name) || maxRun != "":
			want[queue.KeyMaxRun] = queues.DefaultMaxRun()
		}
	}
	return nil
}

// exportMaxRun leaves out a queue's max-run if a new queue would get the same.
func exportMaxRun(group reconcile.Values) {
	if group[queue.KeyMaxRun] == queues.DefaultMaxRun() {
		delete(group, queue.KeyMaxRun)
	}
}

// foldQueues is the reverse of expandQueues. What differs from the usual queue stays among the topics and groups.
func foldQueues(m *manifest.Manifest, state *reconcile.State, deadPrefix string) {
	all := maps.Clone(m.Topics)
	for _, name := range sortedKeys(all) {
		if !queue.IsQueue(all[name].Configs) {
			continue
		}

		group := m.Groups[name]
		usualGroup := queues.GroupDefaults(deadPrefix + name)
		usualParts := queues.Parts(name, group[queues.KeyDeadTopic], queues.Spec{})
		lacksPart := slices.ContainsFunc(usualParts, func(part queues.Part) bool {
			return all[part.Topic].Configs[part.Key] != part.Configs[part.Key]
		})

		required := maps.Clone(usualParts[0].Configs)
		delete(required, queues.KeyTimestampType) // the queues of 0.7 lack it
		if lacksPart || !hasKeys(group, usualGroup) || !hasKeys(all[name].Configs, required) {
			continue
		}

		q := manifest.Queue{
			Topic: all[name],
			Group: without(group, usualGroup),
			Owner: all[queues.DelayTopic(name)].Configs[delay.KeyOwner],
		}
		q.Configs = without(q.Configs, merged(usualParts[0].Configs, protection(state, name)))
		m.Queues[name] = q
		delete(m.Groups, name)

		for _, part := range partsOf(name, group[queues.KeyDeadTopic], q) {
			t := all[part.Topic]
			t.Configs = without(t.Configs, protection(state, part.Topic))
			if limit, ok := state.Topics[part.Topic].Configs[queues.KeyMaxBytes]; ok {
				t.Configs[queues.KeyMaxBytes] = limit // m lacks one that is implied
			}

			isUsual := t.Partitions == part.Partitions && t.Replicas == q.Replicas && maps.Equal(t.Configs, part.Configs)
			if isUsual && strings.Contains(part.Topic, name) {
				delete(m.Topics, part.Topic)
			}
		}
	}
}

// merged returns the values of all layers in a new map. Later layers win.
func merged(layers ...reconcile.Values) reconcile.Values {
	all := reconcile.Values{}
	for _, layer := range layers {
		maps.Copy(all, layer)
	}
	return all
}

// without returns the values that usual does not have.
func without(values, usual reconcile.Values) reconcile.Values {
	return values.Without(func(key string) bool { return has(usual, key) && usual[key] == values[key] })
}

func hasKeys(values, keys reconcile.Values) bool { return len(merged(values, keys)) == len(values) }
