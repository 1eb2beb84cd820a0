// Package settings reads and changes the configuration of topics, brokers and loggers.
package settings

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/security/auth"
)

// Row is one key of a resource.
type Row struct {
	// Key is the key's name in Kafka.
	Key string `json:"key"`
	// Value is the effective value. It is nil for no value and for secrets.
	Value *string `json:"value"`
	// Default is the value if nothing sets the key. It is nil if the broker does not report it.
	Default *string `json:"default"`
	// Source is the protocol's name of the layer that Value comes from.
	Source string `json:"source"`
	// ReadOnly keys can only be changed in the broker's server.properties, with a restart.
	ReadOnly bool `json:"read_only"`
	// Sensitive values are never shown.
	Sensitive bool `json:"sensitive"`
	// Type is boolean, string, int, list and so on. It is empty if the broker does not report it.
	Type string `json:"type"`
	// Documentation is the broker's description of the key, if the Query asked for it.
	Documentation string `json:"documentation,omitempty"`
	// Synonyms are all settings that give the key a value, as the broker reports them. The first one wins.
	Synonyms []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym `json:"-"`

	from   kmsg.ConfigSource
	layers []layer // from the one that wins to the default
}

// layer is one of the values that a key has.
type layer struct {
	value  *string
	source kmsg.ConfigSource
}

// IsDefault reports whether the key has its default value because nothing sets it.
func (r Row) IsDefault() bool { return r.from == kmsg.ConfigSourceDefaultConfig }

// From returns the layer that the value comes from.
func (r Row) From() kmsg.ConfigSource { return r.from }

// Inherited returns the value that applies to a topic that does not set the key. It is nil if the broker does not report it;
// see LookBehind.
func (r Row) Inherited() *string {
	if r.from != kmsg.ConfigSourceDynamicTopicConfig {
		return r.Value
	}
	for _, l := range r.layers {
		if l.source != r.from {
			return l.value
		}
	}
	return nil
}

// Text returns the value for people.
func (r Row) Text() string { return ValueText(r.Value, r.Sensitive) }

// FromText returns the name of the layer for people.
func (r Row) FromText() string { return SourceText(r.from) }

// ValueText returns a value for people.
func ValueText(v *string, sensitive bool) string {
	switch {
	case sensitive:
		return "(secret)"
	case v == nil:
		return "null"
	case *v == "":
		return `""`
	}
	return *v
}

// SourceText returns the name of a layer for people.
func SourceText(s kmsg.ConfigSource) string {
	switch s {
	case kmsg.ConfigSourceDynamicTopicConfig:
		return "topic"
	case kmsg.ConfigSourceDynamicBrokerConfig:
		return "broker, at run time"
	case kmsg.ConfigSourceDynamicDefaultBrokerConfig:
		return "all brokers, at run time"
	case kmsg.ConfigSourceStaticBrokerConfig:
		return "server.properties"
	case kmsg.ConfigSourceDefaultConfig:
		return "default"
	}
	return strings.ToLower(s.String())
}

// Resource is the configuration of one topic, broker or broker's loggers.
type Resource struct {
	// Name is the name of the topic or the id of the broker. It is empty for all brokers.
	Name string
	// Rows are sorted by key.
	Rows []Row
	// Err is why there are no rows.
	Err error
	// Message is the broker's message for Err. It may be empty.
	Message string
}

// Row returns the row of a key.
func (r *Resource) Row(key string) (Row, bool) {
	i, ok := slices.BinarySearchFunc(r.Rows, key, func(r Row, key string) int { return strings.Compare(r.Key, key) })
	if !ok {
		return Row{}, false
	}
	return r.Rows[i], true
}

// Value returns the value of a key, or "" if it has none.
func (r *Resource) Value(key string) string {
	row, _ := r.Row(key)
	return client.Deref(row.Value)
}

// Int returns the value of a key as a number. ok is false if it is not a number.
func (r *Resource) Int(key string) (n int64, ok bool) {
	n, err := strconv.ParseInt(r.Value(key), 10, 64)
	return n, err == nil
}

// Query says what to describe.
type Query struct {
	// Kind is what Names name.
	Kind kmsg.ConfigResourceType
	// Names are the names of topics or the ids of brokers. "" stands for all brokers.
	Names []string
	// Keys are the keys to describe. If it is empty, all are described.
	Keys []string
	// Documentation asks for the broker's descriptions of the keys too.
	Documentation bool
}

// forbidden is client.ForbiddenAmong for the query's names.
func (q Query) forbidden(ctx context.Context) map[string]error {
	switch q.Kind {
	case kmsg.ConfigResourceTypeTopic:
		return client.ForbiddenAmong(ctx, auth.DescribeConfigs, auth.Topic, q.Names)
	case kmsg.ConfigResourceTypeGroupConfig:
		return client.ForbiddenAmong(ctx, auth.DescribeConfigs, auth.Group, q.Names)
	}

	refusals := map[string]error{}
	for _, name := range q.Names {
		refusals[name] = client.Forbidden(ctx, auth.DescribeConfigs, auth.Cluster, auth.ClusterName)
	}
	return refusals
}

// Describe asks the brokers for configuration. The result has a Resource for every name of q, which may hold an error.
func Describe(ctx context.Context, cl *client.Client, q Query) map[string]*Resource {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms, req.IncludeDocumentation = true, q.Documentation
	got := make(map[string]*Resource, len(q.Names))
	refusals := q.forbidden(ctx)
	for _, name := range q.Names {
		if err := refusals[name]; err != nil {
			got[name] = &Resource{Name: name, Err: err}
			continue
		}

		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType, r.ResourceName, r.ConfigNames = q.Kind, name, q.Keys
		req.Resources = append(req.Resources, r)
	}
	if len(req.Resources) == 0 {
		return got
	}

	for _, shard := range cl.RequestSharded(ctx, req) {
		if shard.Err != nil {
			if asked, ok := shard.Req.(*kmsg.DescribeConfigsRequest); ok {
				for _, r := range asked.Resources {
					got[r.ResourceName] = &Resource{Name: r.ResourceName, Err: shard.Err}
				}
			}
			continue
		}
		for _, r := range shard.Resp.(*kmsg.DescribeConfigsResponse).Resources {
			res := &Resource{Name: r.ResourceName, Err: kerr.ErrorForCode(r.ErrorCode), Message: client.Deref(r.ErrorMessage)}
			res.Rows = slices.Grow(res.Rows, len(r.Configs))
			for i := range r.Configs {
				res.Rows = append(res.Rows, newRow(&r.Configs[i]))
			}
			slices.SortStableFunc(res.Rows, func(x, y Row) int { return strings.Compare(x.Key, y.Key) })
			got[r.ResourceName] = res
		}
	}
	for _, name := range q.Names {
		if got[name] == nil {
			got[name] = &Resource{Name: name, Err: errors.New("the broker's response does not include it")}
		}
	}
	return got
}

// newRow returns the row for one key of a response.
func newRow(c *kmsg.DescribeConfigsResponseResourceConfig) Row {
	r := Row{Key: c.Name, Value: c.Value, Source: c.Source.String(), ReadOnly: c.ReadOnly, Sensitive: c.IsSensitive, Synonyms: c.ConfigSynonyms, Documentation: client.Deref(c.Documentation), from: c.Source}
	if c.ConfigType != 0 {
		r.Type = strings.ToLower(c.ConfigType.String())
	}
	for _, s := range c.ConfigSynonyms {
		r.layers = append(r.layers, layer{inUnitOf(c.Name, s.Name, s.Value), s.Source})
		if s.Source == kmsg.ConfigSourceDefaultConfig {
			r.Default = r.layers[len(r.layers)-1].value
		}
	}
	if r.Default == nil && r.IsDefault() {
		r.Default = c.Value
	}
	return r
}

// inUnitOf converts the value of a synonym to the unit of the key: log.retention.hours is a synonym of retention.ms.
func inUnitOf(key, synonym string, value *string) *string {
	if value == nil || !strings.HasSuffix(key, ".ms") {
		return value
	}
	factor := int64(0)
	switch {
	case strings.HasSuffix(synonym, ".hours"):
		factor = 3_600_000
	case strings.HasSuffix(synonym, ".minutes"):
		factor = 60_000
	}
	n, err := strconv.ParseInt(*value, 10, 64)
	if factor == 0 || err != nil || n < 0 {
		return value
	}
	s := strconv.FormatInt(n*factor, 10)
	return &s
}

// Unknown returns the failure for a key that a resource does not have, which suggests the most similar one. of is the
// kind of the resource: topic or broker.
func (r *Resource) Unknown(of, key string) *failure.Error {
	keys := client.Map(r.Rows, func(row Row) string { return row.Key })
	f := &failure.Error{Code: failure.CodeConfig, What: fmt.Sprintf("unknown %s configuration key %s", of, key), Try: "klamm cluster config --all"}
	if of == "topic" {
		f.Try = fmt.Sprintf("klamm topic config %s --all", r.Name)
	}
	if near := failure.Nearest(key, keys); near != "" {
		f.Try = "did you mean " + near + "?"
	}
	return f
}

// Failure returns the failure of a resource that could not be described, or nil.
func (r *Resource) Failure(format string, args ...any) *failure.Error {
	if r.Err == nil {
		return nil
	}
	return failure.Refusal(r.Err, r.Message, format, args...)
}

// RefusesAcksAll reports whether a partition has too few replicas in sync for acks=all. A partition with fewer replicas
// than min.insync.replicas needs all of them, and no more.
func RefusesAcksAll(p kadm.PartitionDetail, minISR int) bool {
	return len(p.ISR) < min(minISR, len(p.Replicas))
}

// behind returns the broker keys that apply when a topic key is not set, if DescribeConfigs does not report them. The
// first one that has a value wins.
func behind(key string) []string {
	switch key {
	case "retention.ms":
		return []string{"log.retention.ms", "log.retention.minutes", "log.retention.hours"}
	case "segment.ms":
		return []string{"log.roll.ms", "log.roll.hours"}
	case "segment.jitter.ms":
		return []string{"log.roll.jitter.ms", "log.roll.jitter.hours"}
	}
	return nil
}

// LookBehind adds the values that apply when a topic key is not set, if the topics' descriptions lack them: brokers do not
// report that log.retention.hours is the default of retention.ms. It asks one broker, and only if something is missing.
func LookBehind(ctx context.Context, cl *client.Client, broker int32, topics map[string]*Resource) {
	var keys []string
	for _, r := range topics {
		for _, row := range r.Rows {
			if row.hidden() && !slices.Contains(keys, row.Key) {
				keys = append(keys, row.Key)
			}
		}
	}
	if len(keys) == 0 || broker < 0 {
		return
	}
	var ask []string
	for _, k := range keys {
		ask = append(ask, behind(k)...)
	}
	name := strconv.Itoa(int(broker))
	of := Describe(ctx, cl, Query{Kind: kmsg.ConfigResourceTypeBroker, Names: []string{name}, Keys: ask})[name]
	for _, r := range topics {
		for i := range r.Rows {
			if r.Rows[i].hidden() {
				r.Rows[i].lookBehind(of)
			}
		}
	}
}

// hidden reports whether a row lacks the value that applies when its key is not set.
func (r Row) hidden() bool {
	return behind(r.Key) != nil && r.from == kmsg.ConfigSourceDynamicTopicConfig && !slices.ContainsFunc(r.layers, func(l layer) bool { return l.source > r.from })
}

// lookBehind adds the value that a broker has.
func (r *Row) lookBehind(broker *Resource) {
	for _, key := range behind(r.Key) {
		row, ok := broker.Row(key)
		if !ok || row.Value == nil {
			continue
		}
		value := inUnitOf(r.Key, key, row.Value)
		if len(r.layers) == 0 {
			r.layers = append(r.layers, layer{r.Value, r.from})
		}
		r.layers = append(r.layers, layer{value, row.from})
		if row.IsDefault() {
			r.Default = value
		}
		return
	}
}
