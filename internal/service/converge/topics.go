package converge

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/security/team"
)

func isOfBrokers(topic string) bool {
	return slices.Contains([]string{"__consumer_offsets", "__transaction_state", "__share_group_state"}, topic)
}

// isOfStreams reports whether a name has the suffix of a stream application's internal topic.
func isOfStreams(topic string) bool {
	suffixes := []string{"-changelog", "-repartition", "-subscription-registration-topic", "-subscription-response-topic"}
	return slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(topic, suffix) })
}

// implied returns the configs that brokers add to a queue, a topic with deduplication or a delay topic. all has the
// target of the last.
func implied(configs reconcile.Values, all ...map[string]reconcile.Topic) reconcile.Values {
	const maxBytes = "max.message.bytes"

	switch {
	case queue.IsQueue(configs):
		return queue.KeepAll()
	case delay.Target(configs) == "" && dedup.Window(configs) > 0:
		return reconcile.Values{queues.KeyTimestampType: "LogAppendTime"}
	case delay.Target(configs) == "":
		return reconcile.Values{}
	}

	values := delay.NeededConfigs()
	for _, known := range all {
		if target, ok := known[delay.Target(configs)]; ok {
			if limit, ok := target.Configs[maxBytes]; ok {
				values[maxBytes] = limit
			}
			break
		}
	}
	return values
}

// completeTopic adds the configs that the brokers have given an existing topic, and would give it again. Otherwise each
// run would try to remove them.
func (p *planner) completeTopic(name string) {
	want, have := p.want.Topics[name].Configs, p.state.Topics[name].Configs
	isDropped := func(key string) bool { return has(have, key) && !has(want, key) }

	added := implied(want, p.want.Topics, p.state.Topics)
	if !has(p.want.Brokers, keyMinISR) {
		replicas := p.state.Topics[name].Replicas
		if p.changesReplicas(name) {
			replicas = p.want.Topics[name].Replicas
		}

		guard := protectionWith(replicas, p.state, name)
		maps.Copy(added, guard)
		if guard != nil && p.changesReplicas(name) && !has(want, keyMinISR) && mirrorOf(p.state.Topics[name]) == "" {
			maps.Copy(want, guard) // as a new topic with these replicas would have it
		}
	}
	if topics.OfService(name) {
		added = have // the service depends on them
	}
	for key, value := range added {
		if isDropped(key) {
			want[key] = value
		}
	}

	owner, ok := p.teamOf(name)
	if !ok || owner.Retention == 0 {
		return
	}

	longest := strconv.FormatInt(owner.Retention, 10)
	for _, key := range team.RetentionKeys(want) {
		switch value, isKnown := p.inherited(name, key); {
		case !isDropped(key) || key == team.CleanupPolicy:
		case !isKnown:
			want[key] = have[key]
			if have[key] != longest {
				p.warn("topic %s keeps %s=%s, because the brokers do not show their default; declare the key",
					name, key, have[key])
			}
		case owner.CheckRetention(name, key, value) != nil:
			want[key] = longest
		case key == team.RetentionMs:
			want[key] = value
		}
	}
}

// checkTopic refuses what no request of a plan can bring about.
func (p *planner) checkTopic(name string) {
	want := p.want.Topics[name]
	have, exists := p.state.Topics[name]
	owner, _ := p.teamOf(name)
	at := p.placeOfTopic(name)

	switch {
	case !exists:
	case queue.IsQueue(have.Configs) && !has(want.Configs, queue.KeyEnable):
		p.refuse(at, "topic %s is a queue; declare it among the %s", name, manifest.Queues)
	case want.Partitions > 0 && want.Partitions < have.Partitions:
		p.refuse(at, "topic %s has %d partitions, and partitions cannot be removed; declare it with %[2]d",
			name, have.Partitions)
	case p.changesReplicas(name) && int64(want.Replicas) < owner.Replicas:
		p.refuse(at, "topic %s needs the %d replicas of team %s", name, owner.Replicas, owner.Name)
	}
}

func (p *planner) placeOfTopic(name string) manifest.Place {
	return p.placeOf(reconcile.Change{Kind: reconcile.KindTopic, Name: name}, "")
}

// checkCollisions covers pairs of new topics, which a broker's dry run judges one by one.
func (p *planner) checkCollisions() {
	seen := map[string]string{}
	for _, name := range sortedKeys(p.want.Topics) {
		key := strings.ReplaceAll(name, ".", "_")
		if other, ok := seen[key]; ok && !has(p.state.Topics, name) {
			p.refuse(p.placeOfTopic(name),
				"topics %s and %s differ only in . and _, which brokers refuse; rename one", other, name)
		}
		seen[key] = name
	}
}

func mirrorOf(t reconcile.Topic) string { return t.Configs[mirroring.KeyName] }
