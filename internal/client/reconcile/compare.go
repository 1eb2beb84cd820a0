package reconcile

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/security/acl"
)

// Action says what a change does.
type Action string

// The actions, as commands print them.
const (
	Create  Action = "created"
	Update  Action = "changed"
	Remove  Action = "removed" // only for ACLs
	Missing Action = "missing" // a user, which no request can copy
)

// Change is the difference in one resource.
type Change struct {
	Kind Kind
	// Name is the name of the resource, or describes an ACL or the entity of a quota.
	Name   string
	Action Action

	// Set has the keys that get a value, and Unset those that lose theirs. Old has the values that these keys had, if any.
	Set   Values
	Unset []string
	Old   Values

	// Partitions is what a topic should have, and OldPartitions what it has. They are equal if the number stays.
	Partitions, OldPartitions int32
	// Replicas is the replication factor of a new topic, and WantedReplicas is as in a Topic.
	Replicas, WantedReplicas int16
	// Target is the topic that a delay topic needs first. It is empty for other topics.
	Target string

	// ACL is the entry to create or remove, and Entity has the quota.
	ACL    acl.Entry
	Entity kadm.ClientQuotaEntity
}

// Prune chooses what to remove among the things that a cluster has and that are not wanted.
type Prune struct {
	// Key is asked about the keys of wanted resources. Nil removes none.
	Key func(kind Kind, name, key string) bool
	// ACL is asked about entries. Nil removes none.
	ACL func(acl.Entry) bool
}

// Compare returns the changes that give a cluster the wanted settings: topics, the brokers' defaults, groups, client metrics,
// ACLs, quotas and users, in this order. It leaves out what could not be read there, because that may be the same already.
// It removes only what prune, which may be nil, chooses, and never a topic.
func Compare(want Settings, have *State, prune *Prune) []Change {
	c := comparison{}
	if prune != nil {
		c.prune = *prune
	}

	for _, name := range slices.Sorted(maps.Keys(want.Topics)) {
		c.topic(name, want.Topics[name], have.Topics)
	}
	if want.Brokers != nil {
		c.values(Change{Kind: KindBrokers, Name: AllBrokers, Action: Update}, want.Brokers, have.Brokers)
	}
	c.resources(KindGroup, want.Groups, have.Groups)
	c.resources(KindClientMetrics, want.ClientMetrics, have.ClientMetrics)
	c.acls(want.ACLs, have.ACLs)
	c.quotas(want.Quotas, have.Quotas)
	c.users(want.Users, have.Users)

	unread := map[Unread]bool{}
	for _, u := range have.Unread {
		unread[Unread{Kind: u.Kind, Name: u.Name}] = true
	}
	return slices.DeleteFunc(c.changes, func(c Change) bool {
		return unread[Unread{Kind: c.Kind}] || unread[Unread{Kind: c.Kind, Name: c.Name}]
	})
}

// comparison is one call of Compare.
type comparison struct {
	prune   Prune
	changes []Change
}

func (c *comparison) topic(name string, want Topic, topics map[string]Topic) {
	have, exists := topics[name]
	change := Change{
		Kind:          KindTopic,
		Name:          name,
		Action:        Update,
		Partitions:    want.Partitions,
		OldPartitions: have.Partitions,
		Target:        delay.Target(want.Configs),
	}

	switch {
	case !exists:
		change.Action = Create
		change.Replicas = want.Replicas
		change.WantedReplicas = want.WantedReplicas
	case want.Partitions < 0:
		change.Partitions = have.Partitions
	}
	c.values(change, want.Configs, have.Configs)
}

func (c *comparison) resources(kind Kind, want, have map[string]Values) {
	for _, name := range slices.Sorted(maps.Keys(want)) {
		c.values(Change{Kind: kind, Name: name, Action: Update}, want[name], have[name])
	}
}

// values completes a change with the keys that differ, and adds it unless it changes nothing.
func (c *comparison) values(change Change, want, have Values) {
	change.Set = want.Without(func(key string) bool {
		value, ok := have[key]
		return ok && Same(key, value, want[key])
	})

	change.Old = Values{}
	for _, key := range have.Keys() {
		_, replaced := change.Set[key]
		_, wanted := want[key]
		wanted = wanted || copying.ClassOf(key) == copying.Owner // brokers add it, and keep it
		unset := !wanted && c.prune.Key != nil && c.prune.Key(change.Kind, change.Name, key)
		if unset {
			change.Unset = append(change.Unset, key)
		}
		if unset || replaced {
			change.Old[key] = have[key]
		}
	}

	newTopic := change.Kind == KindTopic && change.Action == Create
	if newTopic || change.hasKeys() || change.Partitions != change.OldPartitions {
		c.changes = append(c.changes, change)
	}
}

// hasKeys reports whether a change sets or unsets anything.
func (c Change) hasKeys() bool { return len(c.Set)+len(c.Unset) > 0 }

func (c *comparison) acls(want, have []acl.Entry) {
	exists := setOf(have)
	for _, e := range want {
		if !exists[e] {
			c.changes = append(c.changes, Change{Kind: KindACL, Name: acls.Sentence(e), Action: Create, ACL: e})
			exists[e] = true
		}
	}

	wanted := setOf(want)
	for _, e := range have {
		if !wanted[e] && c.prune.ACL != nil && c.prune.ACL(e) {
			c.changes = append(c.changes, Change{Kind: KindACL, Name: acls.Sentence(e), Action: Remove, ACL: e})
		}
	}
}

func (c *comparison) quotas(want, have []Quota) {
	existing := map[string]Values{}
	for _, q := range have {
		existing[EntityKey(q.Entity)] = q.Values()
	}

	for _, q := range want {
		change := Change{Kind: KindQuota, Name: q.Name(), Action: Update, Entity: q.Entity}
		limits, exists := existing[EntityKey(q.Entity)]
		if !exists {
			change.Action = Create
		}
		c.values(change, q.Values(), limits)
	}
}

func (c *comparison) users(want, have []string) {
	exists := setOf(have)
	for _, name := range want {
		if !exists[name] {
			c.changes = append(c.changes, Change{Kind: KindUser, Name: name, Action: Missing})
		}
	}
}
