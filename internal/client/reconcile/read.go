package reconcile

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/settings"
)

// Scope says what to read.
type Scope struct {
	// Topics selects among the topics that are not internal. Nil selects none.
	Topics func(name string) bool
	// Undescribed includes the topics of a cluster that has no request for their settings. Otherwise they are Unread.
	Undescribed bool
	// Groups selects among the groups that exist or have a configuration. Nil selects none.
	Groups func(name string) bool
	// GroupNames are read too, because not every cluster lists a group that has only a configuration.
	GroupNames []string
	// ClientMetrics are names of subscriptions.
	ClientMetrics []string

	Brokers, ACLs, Quotas, Users bool
}

// Everything returns the scope of all topics, groups, ACLs, quotas and users, and the brokers' defaults.
func Everything() Scope {
	all := func(string) bool { return true }
	return Scope{Topics: all, Groups: all, Brokers: true, ACLs: true, Quotas: true, Users: true}
}

// Named returns a selection of names for a Scope.
func Named(names []string) func(string) bool {
	set := setOf(names)
	return func(name string) bool { return set[name] }
}

// State is what Read has found.
type State struct {
	Settings
	// Details has more about each of the Topics.
	Details map[string]Detail
	// Unread has the parts that Settings lacks, although the cluster may have them.
	Unread []Unread
	// BrokerCount is known if the scope has topics.
	BrokerCount int
}

// Detail is what a cluster decides about a topic.
type Detail struct {
	// ID is zero before Kafka 2.8.
	ID kadm.TopicID
	// Inherited has the value that each key has unless the topic sets it. It may lack keys that the topic does set.
	// Topics may share one map.
	Inherited Values
	// Undescribed says that the cluster has no request for the settings of topics, as Azure Event Hubs.
	Undescribed bool
}

// Effective returns the value that applies to a topic. ok is false if the cluster does not have the key.
func (s *State) Effective(topic, key string) (value string, ok bool) {
	if value, ok = s.Topics[topic].Configs[key]; !ok {
		value, ok = s.Details[topic].Inherited[key]
	}
	return value, ok
}

// Unread is a part of the settings that could not be read.
type Unread struct {
	Kind Kind
	// Name is empty for everything of the kind.
	Name string
	Err  error
}

// Absent reports whether the cluster cannot have the part, because it is too old or has no authorizer.
func (u Unread) Absent() bool {
	oldGroups := u.Kind == KindGroup && errors.Is(u.Err, kerr.InvalidRequest) // before Kafka 4.0
	return oldGroups || errors.Is(u.Err, kerr.SecurityDisabled) || IsTooOld(u.Err)
}

// IsTooOld reports whether a broker lacks a request. The library does not export its own error for that.
func IsTooOld(err error) bool {
	return errors.Is(err, kerr.UnsupportedVersion) || err != nil && strings.Contains(err.Error(), "broker is too old")
}

// Failure describes the error. cluster names the cluster, as in "the other cluster", or is empty.
func (u Unread) Failure(cluster string) *failure.Error {
	if u.Name == "" && u.Kind != KindBrokers {
		return failure.Wrap(u.Err, "could not list the %ss%s", u.Kind.noun(), place(" of ", cluster))
	}
	return refusal(u.Err, "could not read the configuration of %s%s", u.Kind.title(u.Name), place(" in ", cluster))
}

// Failed returns why nothing of a kind could be read, or nil.
func (s *State) Failed(kind Kind) *Unread {
	i := slices.IndexFunc(s.Unread, func(u Unread) bool { return u.Kind == kind && u.Name == "" })
	if i < 0 {
		return nil
	}
	return &s.Unread[i]
}

// Read reads the settings in a scope. A part that cannot be read does not hold up the others, and is listed in Unread.
func Read(ctx context.Context, cl *client.Client, scope Scope) *State {
	s := &State{Settings: Settings{Topics: map[string]Topic{}}, Details: map[string]Detail{}}
	if scope.Topics != nil {
		s.readTopics(ctx, cl, scope)
	}
	if scope.Brokers {
		s.Brokers = s.readConfigs(ctx, cl, KindBrokers, []string{""})[""]
	}

	s.readGroups(ctx, cl, scope)
	s.ClientMetrics = s.readConfigs(ctx, cl, KindClientMetrics, scope.ClientMetrics)

	if scope.ACLs {
		var err error
		s.ACLs, err = acls.Find(ctx, cl, acls.Any())
		s.failed(KindACL, "", err)
	}
	if scope.Quotas {
		s.readQuotas(ctx, cl)
	}
	if scope.Users {
		s.readUsers(ctx, cl)
	}
	return s
}

// failed records an error, and reports whether there is one.
func (s *State) failed(kind Kind, name string, err error) bool {
	if err != nil {
		s.Unread = append(s.Unread, Unread{Kind: kind, Name: name, Err: err})
	}
	return err != nil
}

func (s *State) readTopics(ctx context.Context, cl *client.Client, scope Scope) {
	cluster, err := cl.CurrentMetadata(ctx)
	if s.failed(KindTopic, "", err) {
		return
	}
	s.BrokerCount = len(cluster.Brokers)

	names := slices.DeleteFunc(cluster.Topics.Names(), func(name string) bool {
		t := cluster.Topics[name]
		return t.IsInternal || !scope.Topics(name) || s.failed(KindTopic, name, t.Err)
	})

	details := client.Map(names, func(name string) kadm.TopicDetail { return cluster.Topics[name] })
	factors := cl.ReplicationFactors(ctx, details...)

	var shared Values
	for part := range slices.Chunk(names, AtOnce) {
		described := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: part})
		settings.LookBehind(ctx, cl, cluster.Controller, described)

		for _, name := range part {
			t, r := cluster.Topics[name], described[name]
			undescribed := scope.Undescribed && IsTooOld(r.Err)
			if !undescribed && s.failed(KindTopic, name, failure.WithMessage(r.Err, r.Message)) {
				continue
			}

			if values := inherited(r); !maps.Equal(values, shared) {
				shared = values
			}
			s.Details[name] = Detail{ID: t.ID, Inherited: shared, Undescribed: undescribed}
			s.Topics[name] = Topic{
				Partitions: int32(len(t.Partitions)),
				Replicas:   factors[name],
				Configs:    own(r, KindTopic),
			}
		}
	}
}

// own returns the values that a resource itself sets. It leaves out secrets, which brokers do not reveal.
func own(r *settings.Resource, kind Kind) Values {
	_, layer := kind.resource()
	values := Values{}
	for _, row := range r.Rows {
		if row.From() == layer && row.Value != nil && !row.Sensitive {
			values[row.Key] = *row.Value
		}
	}
	return values
}

func inherited(r *settings.Resource) Values {
	values := make(Values, len(r.Rows))
	for _, row := range r.Rows {
		if value := row.Inherited(); value != nil {
			values[row.Key] = *value
		}
	}
	return values
}

// readConfigs returns the values of those resources that set any.
func (s *State) readConfigs(ctx context.Context, cl *client.Client, kind Kind, names []string) map[string]Values {
	resource, _ := kind.resource()
	found := map[string]Values{}
	for part := range slices.Chunk(names, AtOnce) {
		described := settings.Describe(ctx, cl, settings.Query{Kind: resource, Names: part})
		for _, name := range part {
			r := described[name]
			s.failed(kind, name, failure.WithMessage(r.Err, r.Message))
			if values := own(r, kind); len(values) > 0 {
				found[name] = values
			}
		}
	}
	return found
}

func (s *State) readGroups(ctx context.Context, cl *client.Client, scope Scope) {
	names := slices.Clone(scope.GroupNames)
	if scope.Groups != nil {
		listed, err := configurableGroups(ctx, cl)
		s.failed(KindGroup, "", err)
		names = append(names, slices.DeleteFunc(listed, func(name string) bool { return name == "" || !scope.Groups(name) })...)
	}

	slices.Sort(names)
	s.Groups = s.readConfigs(ctx, cl, KindGroup, slices.Compact(names))
}

// configurableGroups returns the groups that may have a configuration.
func configurableGroups(ctx context.Context, cl *client.Client) ([]string, error) {
	versions, err := client.Checked(kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, cl))
	if err != nil {
		return nil, err
	}

	// Groups have a configuration since Kafka 4.0, which also added version 1 of this request.
	if !slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == int16(kmsg.ConsumerGroupHeartbeat) && k.MaxVersion >= 1
	}) {
		return nil, kerr.UnsupportedVersion
	}

	// Only Kafka 4.1 and later list them, and only for a client that may read the cluster's configuration.
	if listed, err := cl.Admin.ListConfigResources(ctx, kmsg.ConfigResourceTypeGroupConfig); cmp.Or(err, listed.Err) == nil {
		return listed.Names(), nil
	}
	groups, err := cl.Admin.ListGroups(ctx)
	return groups.Groups(), err
}

func (s *State) readQuotas(ctx context.Context, cl *client.Client) {
	described, err := cl.Admin.DescribeClientQuotas(ctx, false, nil)
	if s.failed(KindQuota, "", err) {
		return
	}

	for _, d := range described {
		q := Quota{Entity: d.Entity, Limits: map[string]float64{}}
		for _, v := range d.Values {
			q.Limits[v.Key] = v.Value
		}
		s.Quotas = append(s.Quotas, q)
	}
}

func (s *State) readUsers(ctx context.Context, cl *client.Client) {
	described, err := cl.Admin.DescribeUserSCRAMs(ctx)
	if !s.failed(KindUser, "", err) {
		s.Users = slices.Sorted(maps.Keys(described))
	}
}

func setOf[T comparable](items []T) map[T]bool {
	set := make(map[T]bool, len(items))
	for _, item := range items {
		set[item] = true
	}
	return set
}
