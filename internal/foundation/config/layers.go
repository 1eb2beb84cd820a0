package config

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Source is the layer that a value comes from, numbered as in DescribeConfigs (ConfigSource).
type Source int8

// The layers that a value can come from.
const (
	DynamicTopic         Source = 1 // set on the topic
	DynamicBroker        Source = 2 // set on this broker while it runs
	DynamicDefaultBroker Source = 3 // set for all brokers while they run
	StaticBroker         Source = 4 // set in the broker's configuration file
	Default              Source = 5 // not set anywhere
	DynamicBrokerLogger  Source = 6 // set on the logger
	DynamicClientMetrics Source = 7 // set on the metrics subscription
	DynamicGroup         Source = 8 // set on the group
)

// String returns Kafka's name for the source.
func (s Source) String() string {
	names := [...]string{"UNKNOWN", "DYNAMIC_TOPIC_CONFIG", "DYNAMIC_BROKER_CONFIG", "DYNAMIC_DEFAULT_BROKER_CONFIG",
		"STATIC_BROKER_CONFIG", "DEFAULT_CONFIG", "DYNAMIC_BROKER_LOGGER_CONFIG", "DYNAMIC_CLIENT_METRICS_CONFIG", "DYNAMIC_GROUP_CONFIG"}
	if s < 0 || int(s) >= len(names) {
		return fmt.Sprintf("UNKNOWN_%d", int8(s))
	}
	return names[s]
}

// Static holds the values of a broker's configuration file, including those of older names under the new ones.
type Static map[string]string

// Layers holds all values that are set, by where they are set. The highest rank comes first. Nil maps are empty.
type Layers struct {
	// Resource holds what is set on the topic, group, metrics subscription or logger itself.
	Resource map[string]string
	// Broker holds what was set on this broker while it ran.
	Broker map[string]string
	// ClusterDefault holds what was set for all brokers while they ran.
	ClusterDefault map[string]string
	// Static holds what is set in the broker's configuration file.
	Static map[string]string
}

// Synonym is the value of a key in one layer, with the name that it has there, as DescribeConfigs lists them (KIP-226).
type Synonym struct {
	Name   string
	Value  string
	Source Source
}

// layer is one of Layers with the source of its values.
type layer struct {
	values map[string]string
	source Source
}

// brokerLayers returns the layers that hold broker keys, highest rank first.
func (l Layers) brokerLayers() [3]layer {
	return [3]layer{{l.Broker, DynamicBroker}, {l.ClusterDefault, DynamicDefaultBroker}, {l.Static, StaticBroker}}
}

// Value returns what DescribeConfigs shows for a key: its normalized value, whether that is null, and its
// source. Unlike Get, it ignores what other broker keys say in other units. As in Kafka, the source is that of
// the first synonym. An unknown key is null.
func (s *Set) Value(scope Scope, name string, l Layers) (value string, null bool, src Source) {
	k, ok := s.Lookup(scope, name)
	if !ok {
		return "", true, Default
	}
	src = Default
	if syns := s.Synonyms(scope, name, l); len(syns) > 0 {
		src = syns[0].Source
	}
	if scope == Broker {
		value, null = s.resolve(k, []string{name}, l)
	} else {
		value, null = s.Get(scope, name, l)
	}
	return value, null, src
}

// Synonyms returns the values of a key in all layers, the effective one first, in Kafka's order: the value of
// the resource itself, then the values of the broker key that applies otherwise and of its synonyms. Of these
// it leaves out those before the first that has the broker key's own name. A group key without a broker key
// has its default.
func (s *Set) Synonyms(scope Scope, name string, l Layers) []Synonym {
	k, ok := s.Lookup(scope, name)
	if !ok {
		return nil
	}
	var syns []Synonym
	if scope != Broker {
		if v, ok := l.Resource[name]; ok {
			if n, err := k.Normalize(v); err == nil {
				v = n
			}
			syns = append(syns, Synonym{name, v, resourceSource(scope)})
		}
		if len(k.Synonyms) == 0 {
			if scope == Group && !k.Null {
				syns = append(syns, Synonym{name, k.Default, Default})
			}
			return syns
		}
		name = k.Synonyms[0]
	}
	seen := false
	add := func(n, v string, src Source) {
		if seen = seen || n == name; seen {
			syns = append(syns, Synonym{n, v, src})
		}
	}
	names := s.family(name)
	for _, layer := range l.brokerLayers() {
		for _, n := range names {
			if v, ok := layer.values[n]; ok {
				add(n, v, layer.source)
			}
		}
	}
	for _, n := range names {
		if b, ok := s.Lookup(Broker, n); ok && !b.Null {
			add(n, b.Default, Default)
		}
	}
	return syns
}

// Get returns the normalized value to obey, in the unit of the key that was asked for. It takes values into
// account that are set in other units. An unknown key is null.
func (s *Set) Get(scope Scope, name string, l Layers) (value string, null bool) {
	k, ok := s.Lookup(scope, name)
	if !ok {
		return "", true
	}
	if scope == Broker {
		return s.resolve(k, s.family(name), l)
	}
	if v, ok := l.Resource[name]; ok {
		if n, err := k.Normalize(v); err == nil {
			return n, false
		}
	}
	names := k.Synonyms
	if len(names) == 1 {
		names = s.family(names[0])
	}
	return s.resolve(k, names, l)
}

// resolve returns the value of k, which may be set under any of the names of broker keys, or its default. It
// skips values that are not valid for their kind, which a newer release may have written.
func (s *Set) resolve(k *Key, names []string, l Layers) (value string, null bool) {
	for _, layer := range l.brokerLayers() {
		for _, n := range names {
			if v, ok := layer.values[n]; ok {
				if v, err := k.Normalize(convert(n, k.Name, v)); err == nil {
					return v, false
				}
			}
		}
	}
	for _, n := range names {
		if b, ok := s.Lookup(Broker, n); ok && !b.Null {
			return convert(n, k.Name, b.Default), false
		}
	}
	return k.Default, k.Null
}

// Limit is a broker key that limits a number in the configuration of groups, with its value.
type Limit struct {
	Key   string
	Value int64
}

// Limits returns the lowest and the highest value that the brokers allow for a number in the configuration of groups. name is
// the key of a single group or the one for all groups, such as share.session.timeout.ms and group.share.session.timeout.ms.
// If there is no limit, Key is empty.
func (s *Set) Limits(name string, l Layers) (lowest, highest Limit) {
	kind, what, _ := strings.Cut(strings.TrimPrefix(name, "group."), ".")
	what = strings.TrimPrefix(what, "num.") // group.streams.max.standby.replicas limits streams.num.standby.replicas
	limit := func(which string, none int64) Limit {
		key := "group." + kind + "." + which + "." + what
		if _, ok := s.Lookup(Broker, key); !ok {
			return Limit{Value: none}
		}
		return Limit{key, s.Int64(Broker, key, l)}
	}
	return limit("min", math.MinInt64), limit("max", math.MaxInt64)
}

// resourceSource returns the source of a value that is set on the resource itself.
func resourceSource(scope Scope) Source {
	switch scope {
	case Group:
		return DynamicGroup
	case ClientMetrics:
		return DynamicClientMetrics
	case BrokerLogger:
		return DynamicBrokerLogger
	default:
		return DynamicTopic
	}
}

// String returns the value of Get, or "" if it is null.
func (s *Set) String(scope Scope, name string, l Layers) string {
	v, _ := s.Get(scope, name, l)
	return v
}

// Int64 returns the value of Get for an Int, Short or Long key, or 0 if it is null.
func (s *Set) Int64(scope Scope, name string, l Layers) int64 {
	v, _ := s.Get(scope, name, l)
	n, _ := strconv.ParseInt(v, 10, 64)
	return n
}

// Bool returns the value of Get for a Boolean key, or false if it is null.
func (s *Set) Bool(scope Scope, name string, l Layers) bool {
	v, _ := s.Get(scope, name, l)
	return v == "true"
}

// Float returns the value of Get for a Double key, or 0 if it is null.
func (s *Set) Float(scope Scope, name string, l Layers) float64 {
	v, _ := s.Get(scope, name, l)
	f, _ := strconv.ParseFloat(v, 64)
	return f
}

// List returns the elements of the value of Get for a List key, or none if it is null.
func (s *Set) List(scope Scope, name string, l Layers) []string {
	v, _ := s.Get(scope, name, l)
	return SplitList(v)
}
