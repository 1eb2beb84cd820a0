// Package reconcile reads the settings of a cluster, compares them with the wanted ones, and applies the difference:
//
//	state := reconcile.Read(ctx, cl, reconcile.Everything())
//	changes := reconcile.Compare(wanted, state, nil)
//	results := reconcile.Apply(ctx, cl, changes, reconcile.Options{DryRun: true})
//
// The wanted [Settings] are a plain value, which can come from another cluster, a snapshot or a file. Callers edit it, or
// the list of changes, to follow rules of their own. Each request carries many resources.
package reconcile

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/security/acl"
)

// AtOnce is how many resources one request carries. The description of a topic has about 4 KB.
const AtOnce = 1000

// Settings is what a cluster has besides records and offsets. Every part may be empty.
type Settings struct {
	// Topics are by name.
	Topics map[string]Topic
	// Brokers are the defaults that were set for all brokers at run time. Nil leaves them alone, and prunes none.
	Brokers Values
	// Groups and ClientMetrics are the configurations of groups and of subscriptions to metrics, by name.
	Groups, ClientMetrics map[string]Values
	ACLs                  []acl.Entry
	Quotas                []Quota
	// Users are the names of the SCRAM users. No request reads or copies a password.
	Users []string
}

// Topic is the settings of one topic.
type Topic struct {
	// Partitions may be -1 for the brokers' default, or for any number in an existing topic.
	Partitions int32
	// Replicas applies only to a new topic. It may be -1 for the brokers' default.
	Replicas int16
	// WantedReplicas is the original's number of replicas, if the cluster has too few brokers for those. Otherwise it is 0.
	WantedReplicas int16
	// Configs are the keys that the topic itself sets.
	Configs Values
}

// Quota is the limits of one entity.
type Quota struct {
	Entity kadm.ClientQuotaEntity
	Limits map[string]float64
}

// Name describes the entity for people.
func (q Quota) Name() string { return humanize.QuotaEntity(q.Entity) }

// Values returns the limits as text, which reads back exactly.
func (q Quota) Values() Values {
	values := Values{}
	for key, limit := range q.Limits {
		values[key] = strconv.FormatFloat(limit, 'f', -1, 64)
	}
	return values
}

// EntityKey identifies an entity, whatever the order of its parts and the characters of its names.
func EntityKey(entity kadm.ClientQuotaEntity) string {
	var parts []string
	for _, c := range entity {
		part := c.Type
		if c.Name != nil {
			part += strconv.Quote(*c.Name)
		}
		parts = append(parts, part)
	}

	slices.Sort(parts)
	return strings.Join(parts, ",")
}

// Values are the values of configuration keys.
type Values map[string]string

// Keys returns the keys in order.
func (v Values) Keys() []string { return slices.Sorted(maps.Keys(v)) }

// String formats the values as key=value, sorted by key.
func (v Values) String() string {
	var pairs []string
	for _, key := range v.Keys() {
		pairs = append(pairs, key+"="+v[key])
	}
	return strings.Join(pairs, " ")
}

// Without returns a copy without the keys that drop accepts. It is never nil.
func (v Values) Without(drop func(key string) bool) Values {
	kept := Values{}
	for key, value := range v {
		if !drop(key) {
			kept[key] = value
		}
	}
	return kept
}

// minISRKey is how many replicas confirm a record.
const minISRKey = "min.insync.replicas"

// For returns a copy of the settings that suits another cluster: without local keys, and with no more replicas than that
// cluster has brokers.
func (s *State) For(other *State) Settings {
	suited := Settings{
		Topics:  map[string]Topic{},
		Brokers: copying.Cluster.Apply(s.Brokers),
		Groups:  map[string]Values{},
		ACLs:    slices.Clone(s.ACLs),
		Users:   slices.Clone(s.Users),
	}

	// Kafka 4 writes its default there, which would weaken the topics of a cluster with a better one.
	if suited.Brokers[minISRKey] == "1" {
		delete(suited.Brokers, minISRKey)
	}

	for name, t := range s.Topics {
		t.Configs = copying.Cluster.Apply(t.Configs)
		if int(t.Replicas) > other.BrokerCount {
			t.WantedReplicas = t.Replicas
			t.Replicas = int16(other.BrokerCount)
		}
		if s.BrokerCount == 1 {
			t.Replicas = -1 // there was no choice, so the other cluster has one
		}
		suited.Topics[name] = t
	}

	for name, values := range s.Groups {
		suited.Groups[name] = copying.Cluster.Apply(values)
	}

	for _, q := range s.Quotas {
		q.Limits = maps.Clone(q.Limits)
		maps.DeleteFunc(q.Limits, func(key string, _ float64) bool { return copying.Cluster.Drops(key) })
		suited.Quotas = append(suited.Quotas, q)
	}
	return suited
}
