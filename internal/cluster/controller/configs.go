package controller

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// AnyReceiver is the Broker of an Asker that is no broker. It may alter the configs of every registered broker.
const AnyReceiver int32 = -1

// The operations of IncrementalAlterConfigs (KIP-339).
const (
	opSet      = 0
	opDelete   = 1
	opAppend   = 2
	opSubtract = 3
)

// alteration is a change of one resource's configs, by either API.
type alteration struct {
	kind    int8
	name    string
	ops     []op
	replace bool // reset the keys that are not named
}

type op struct {
	key   string
	code  int8
	value *string
}

type resourceResult struct {
	kind int8
	name string
	err  error
}

// incrementalAlterConfigs decides on an IncrementalAlterConfigs request that a client sent to the broker
// receiver. A broker's configs can only be changed through that broker. The response is a
// *wire.IncrementalAlterConfigsResponse. Brokers handle resources of type BROKER_LOGGER themselves.
func incrementalAlterConfigs(req *wire.IncrementalAlterConfigsRequest, receiver int32) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		var all []alteration
		for _, r := range req.Resources {
			a := alteration{kind: r.ResourceType, name: r.ResourceName}
			for _, c := range r.Configs {
				a.ops = append(a.ops, op{c.Name, c.ConfigOperation, c.Value})
			}
			all = append(all, a)
		}
		recs, results := alter(img, env, all, receiver)
		resp := &wire.IncrementalAlterConfigsResponse{Responses: []wire.IncrementalAlterConfigsResponseAlterConfigsResourceResponse{}}
		for _, r := range results {
			resp.Responses = append(resp.Responses, wire.IncrementalAlterConfigsResponseAlterConfigsResourceResponse{
				ResourceType: r.kind, ResourceName: r.name, ErrorCode: int16(code.Of(r.err)), ErrorMessage: code.Message(r.err)})
		}
		if req.ValidateOnly {
			recs = nil
		}
		return recs, resp, nil
	}
}

// alterConfigs decides on an AlterConfigs request, which replaces all configs of a resource. The response is a
// *wire.AlterConfigsResponse. See incrementalAlterConfigs.
func alterConfigs(req *wire.AlterConfigsRequest, receiver int32) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		var all []alteration
		for _, r := range req.Resources {
			a := alteration{kind: r.ResourceType, name: r.ResourceName, replace: true}
			for _, c := range r.Configs {
				a.ops = append(a.ops, op{c.Name, opSet, c.Value})
			}
			all = append(all, a)
		}
		recs, results := alter(img, env, all, receiver)
		resp := &wire.AlterConfigsResponse{Responses: []wire.AlterConfigsResponseAlterConfigsResourceResponse{}}
		for _, r := range results {
			resp.Responses = append(resp.Responses, wire.AlterConfigsResponseAlterConfigsResourceResponse{
				ResourceType: r.kind, ResourceName: r.name, ErrorCode: int16(code.Of(r.err)), ErrorMessage: code.Message(r.err)})
		}
		if req.ValidateOnly {
			recs = nil
		}
		return recs, resp, nil
	}
}

func alter(img *metadata.Image, env *Env, all []alteration, receiver int32) (recs []metadata.Record, results []resourceResult) {
	named := map[metadata.ConfigResource]int{}
	for _, a := range all {
		named[metadata.ConfigResource{Type: a.kind, Name: a.name}]++
	}
	settle := map[metadata.ConfigResource]bool{}
	for _, a := range all {
		var changes []*wire.ConfigRecord
		var err error
		if named[metadata.ConfigResource{Type: a.kind, Name: a.name}] > 1 {
			err = code.Errorf(code.InvalidRequest, "Resource '%s' of type %d comes more than once; name each resource once.", a.name, a.kind)
		} else {
			changes, err = a.decide(img, env, receiver)
		}
		results = append(results, resourceResult{a.kind, a.name, err})
		if c := becomesDurable(img, env, &a, changes); c != nil {
			changes = append(changes, c)
		}
		for _, c := range changes {
			recs = append(recs, c)
			if c.Name == minInsyncReplicas || c.Name == uncleanLeaderElection || c.Name == tiering.KeyEnable {
				settle[metadata.ConfigResource{Type: a.kind, Name: a.name}] = true
			}
			recs = append(recs, switchTiering(img, c)...)
		}
	}
	return append(recs, settleAfter(img, env, recs, settle)...), results
}

// becomesDurable returns the note that belongs to changes by which a topic, or the default of all topics, becomes durable;
// nil for others.
func becomesDurable(img *metadata.Image, env *Env, a *alteration, changes []*wire.ConfigRecord) *wire.ConfigRecord {
	own, all := img.Config(metadata.TopicResource, a.name), img.Config(metadata.BrokerResource, "")
	switch {
	case a.kind == metadata.BrokerResource && a.name == "":
		own = nil
	case a.kind != metadata.TopicResource:
		return nil
	}
	durable := func(own, all map[string]string) bool {
		return env.Keys.Bool(config.Topic, flushBeforeAck, config.Layers{Resource: own, ClusterDefault: all, Static: env.Static})
	}
	if durable(own, all) {
		return nil
	}
	values := &own
	if a.kind == metadata.BrokerResource {
		values = &all
	}
	if *values = maps.Clone(*values); *values == nil {
		*values = map[string]string{}
	}
	for _, c := range changes {
		if delete(*values, c.Name); c.Value != nil {
			(*values)[c.Name] = *c.Value
		}
	}
	if !durable(own, all) {
		return nil
	}
	since := strconv.FormatInt(env.NextOffset, 10)
	return &wire.ConfigRecord{ResourceType: a.kind, ResourceName: a.name, Name: KeyDurableSince, Value: &since}
}

// scopeOf returns the scope of a resource type's keys; false when such resources have no configs to alter.
func scopeOf(resourceType int8) (config.Scope, bool) {
	switch resourceType {
	case metadata.TopicResource:
		return config.Topic, true
	case metadata.BrokerResource:
		return config.Broker, true
	case metadata.ClientMetricsResource:
		return config.ClientMetrics, true
	case metadata.GroupResource:
		return config.Group, true
	}
	return 0, false
}

// decide returns the records that change one resource.
func (a *alteration) decide(img *metadata.Image, env *Env, receiver int32) ([]*wire.ConfigRecord, error) {
	scope, ok := scopeOf(a.kind)
	if !ok {
		return nil, code.Errorf(code.InvalidRequest, "Unknown resource type %d; topics are %d, brokers %d, client metrics %d, groups %d.", a.kind,
			metadata.TopicResource, metadata.BrokerResource, metadata.ClientMetricsResource, metadata.GroupResource)
	}
	if err := a.exists(img, receiver); err != nil {
		return nil, err
	}
	old := img.Config(a.kind, a.name)
	next := map[string]string{}
	if !a.replace {
		next = maps.Clone(old)
	} else if since, ok := old[KeyDurableSince]; ok {
		next[KeyDurableSince] = since
	}
	if next == nil {
		next = map[string]string{}
	}
	seen := map[string]bool{}
	for _, o := range a.ops {
		if seen[o.key] {
			return nil, code.Errorf(code.InvalidRequest, "Config '%s' of '%s' comes more than once; name each key once.", o.key, a.name)
		}
		seen[o.key] = true
		if o.code < opSet || o.code > opSubtract {
			return nil, code.Errorf(code.InvalidRequest, "Unknown operation %d on config '%s'; SET is 0, DELETE 1, APPEND 2, SUBTRACT 3.", o.code, o.key)
		}
		if o.code == opDelete {
			delete(next, o.key)
			continue
		}
		if o.value == nil {
			return nil, code.Errorf(code.InvalidRequest, "Null value not supported for config '%s'; delete it for the default.", o.key)
		}
		value := *o.value
		if o.code != opSet {
			var err error
			if value, err = a.edit(img, env, scope, o, next); err != nil {
				return nil, err
			}
		}
		if err := a.validate(env, scope, o.key, value); err != nil {
			return nil, err
		}
		next[o.key] = value
	}
	switch scope {
	case config.Topic:
		if err := checkKeysAreReleased(img, env, next); err != nil {
			return nil, err
		}
		if err := addQueueConfigs(next); err != nil {
			return nil, err
		}
		if err := alterDelayTopic(a.name, old, next); err != nil {
			return nil, err
		}
		if err := checkMirrorTopic(a.name, next); err != nil {
			return nil, err
		}
		if err := limitTeamTopic(img, env, a.name, old, next); err != nil {
			return nil, err
		}
		if err := addDedupConfigs(img, env, old, next); err != nil {
			return nil, err
		}
		if err := alterTieredTopic(img, env, a.name, old, next); err != nil {
			return nil, err
		}
		if err := validateTogether(next); err != nil {
			return nil, err
		}
	case config.Group:
		if err := validateGroup(img, env, a.name, next); err != nil {
			return nil, err
		}
	}
	var recs []*wire.ConfigRecord
	for _, key := range slices.Sorted(maps.Keys(old)) {
		if _, kept := next[key]; !kept {
			recs = append(recs, &wire.ConfigRecord{ResourceType: a.kind, ResourceName: a.name, Name: key})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(next)) {
		value := next[key]
		if was, had := old[key]; !had || was != value {
			recs = append(recs, &wire.ConfigRecord{ResourceType: a.kind, ResourceName: a.name, Name: key, Value: &value})
		}
	}
	return recs, nil
}

// exists returns an error if the resource cannot have configs.
func (a *alteration) exists(img *metadata.Image, receiver int32) error {
	switch {
	case a.kind == metadata.TopicResource:
		if a.name == "" {
			return code.Errorf(code.InvalidRequest, "Default topic resources are not allowed; name a topic, or alter the brokers' default ('' of type %d).", metadata.BrokerResource)
		}
		if err := ValidateTopicName(a.name); err != nil {
			return err
		}
		if img.Topic(a.name) == nil {
			return code.Errorf(code.UnknownTopicOrPartition, "The topic '%s' does not exist.", a.name)
		}
	case a.kind == metadata.BrokerResource && a.name != "":
		id, err := strconv.ParseInt(a.name, 10, 32)
		if err != nil {
			return code.Errorf(code.InvalidRequest, "Broker '%s' is no number; give the broker's id, or '' for the default of all brokers.", a.name)
		}
		if a.onlyDrains() {
			receiver = AnyReceiver
		}
		if receiver != AnyReceiver && int32(id) != receiver {
			return code.Errorf(code.InvalidRequest, "Configs of broker %d were sent to broker %d; send them to the broker itself.", id, receiver)
		}
		if receiver == AnyReceiver && img.Broker(int32(id)) == nil {
			return code.Errorf(code.BrokerIdNotRegistered, "No broker with id %d is registered.", id)
		}
	case a.kind == metadata.ClientMetricsResource && a.name == "":
		return code.Errorf(code.InvalidRequest, "The name of a client metrics subscription can't be empty; name one.")
	case a.kind == metadata.GroupResource && a.name == "":
		return code.Errorf(code.InvalidRequest, "Default group resources are not allowed; name a group.")
	}
	return nil
}

// validate returns an error if a key cannot have that value.
func (a *alteration) validate(env *Env, scope config.Scope, key, value string) error {
	k, known := env.Keys.Lookup(scope, key)
	switch scope {
	case config.Broker:
		if err := checkBalancerKey(env, key, a.name); err != nil {
			return err
		}
		if !known {
			if k, ok := env.Keys.LookupListener(key); ok && (k.NoEffect == "" || k.Secret()) {
				if k.Update == config.ReadOnly {
					return code.Errorf(code.InvalidRequest, "Cannot change %s while the broker runs; set it in the broker's configuration file and restart the broker.", key)
				}
				return code.Errorf(code.InvalidRequest, "Cannot set %s: this version has one %s for all listeners; change that instead.", key, k.Name)
			}
			return nil // like Kafka, keep unknown keys: they may be for a plug-in
		}
		if k.Update == config.ReadOnly {
			return code.Errorf(code.InvalidRequest, "Cannot change %s while the broker runs; set it in the broker's configuration file and restart the broker.", key)
		}
		if k.Update == config.PerBroker && a.name == "" {
			return code.Errorf(code.InvalidRequest, "Cannot set %s for all brokers at once; name a broker.", key)
		}
		if key == minInsyncReplicas && a.name != "" {
			return code.Errorf(code.InvalidConfig, "Broker-level %s cannot be altered, as all replicas of a partition must agree on it; alter the default of all brokers or the topic.", key)
		}
		err := k.Validate(value)
		if n, bad := strconv.ParseInt(strings.TrimSpace(value), 10, 64); err == nil && bad == nil {
			err = withinLimits(env, key, n, config.Layers{Static: env.Static})
		}
		if err != nil {
			return code.Errorf(code.InvalidRequest, "%s", err.Error())
		}
		return nil
	case config.ClientMetrics:
		if !known {
			return code.Errorf(code.InvalidRequest, "%s", env.Keys.Validate(scope, key, value).Error())
		}
		// Kafka has one code for a value of the wrong type, and another for one that is out of range.
		if err := k.Validate(value); err != nil {
			if _, bad := k.Normalize(value); bad == nil && k.Kind == config.Int {
				return code.Errorf(code.InvalidRequest, "%s", err.Error())
			}
			return err
		}
		return nil
	}
	return env.Keys.Validate(scope, key, value)
}

// edit returns the value of a list after appending or removing elements.
func (a *alteration) edit(img *metadata.Image, env *Env, scope config.Scope, o op, values map[string]string) (string, error) {
	k, known := env.Keys.Lookup(scope, o.key)
	if !known {
		return "", env.Keys.Validate(scope, o.key, "")
	}
	if k.Kind != config.List {
		return "", code.Errorf(code.InvalidConfig, "Can't append to or subtract from %s because its type is %s and not LIST; set it.", o.key, k.Kind)
	}
	layers := env.layers(img, values)
	if scope == config.Broker {
		layers = config.Layers{Broker: values, Static: env.Static}
		if a.name == "" {
			layers = config.Layers{ClusterDefault: values, Static: env.Static}
		}
	}
	current, _, _ := env.Keys.Value(scope, o.key, layers)
	list := config.SplitList(current)
	for _, e := range config.SplitList(*o.value) {
		has := slices.Contains(list, e)
		switch {
		case o.code == opAppend && !has:
			list = append(list, e)
		case o.code == opSubtract && has:
			list = slices.DeleteFunc(list, func(x string) bool { return x == e })
		}
	}

	joined := strings.Join(list, ",")
	if len(joined) > wire.MaxString {
		return "", code.Errorf(code.InvalidConfig, "The value of %s would have %d bytes, and may have %d; remove entries first.",
			o.key, len(joined), wire.MaxString)
	}
	return joined, nil
}

// validateTogether checks values that depend on each other.
func validateTogether(values map[string]string) error {
	low, lowErr := strconv.ParseInt(values["min.compaction.lag.ms"], 10, 64)
	high, highErr := strconv.ParseInt(values["max.compaction.lag.ms"], 10, 64)
	if lowErr == nil && highErr == nil && low > high {
		return code.Errorf(code.InvalidConfig, "min.compaction.lag.ms (%d) is greater than max.compaction.lag.ms (%d); make it at most that.", low, high)
	}
	return nil
}

// settleAfter returns the changes of partitions that follow when recs change min.insync.replicas, tiering or
// unclean.leader.election.enable of the resources. A partition without a leader may get one. A partition whose
// ISR is large enough now gets an empty ELR, because the high watermark may pass what the members of the ELR
// have.
func settleAfter(img *metadata.Image, env *Env, recs []metadata.Record, resources map[metadata.ConfigResource]bool) (more []metadata.Record) {
	if len(resources) == 0 {
		return nil
	}
	after, _, err := img.Apply(recs, env.NextOffset, 0)
	if err != nil {
		return nil // the caller applies the same records, and reports the error
	}
	everywhere := resources[metadata.ConfigResource{Type: metadata.BrokerResource}]
	for t := range after.Topics() {
		if everywhere || resources[metadata.ConfigResource{Type: metadata.TopicResource, Name: t.Name}] {
			more = append(more, changeTopic(after, env, t, func(p metadata.Partition) bool {
				return p.Leader == metadata.NoLeader || len(p.ELR)+len(p.LastKnownELR) > 0
			}, nil)...)
		}
	}
	return more
}

// validateGroup checks a group's configs against the limits that the brokers set for groups. If the limits change later, groups
// obey the nearest value that is allowed.
func validateGroup(img *metadata.Image, env *Env, group string, values map[string]string) error {
	if err := checkGroupLimits(img, env, group, values); err != nil {
		return err
	}

	layers := env.layers(img, nil)
	for _, kind := range []string{"consumer", "share", "streams"} {
		session, interval := kind+".session.timeout.ms", kind+".heartbeat.interval.ms"
		if values[session] == "" && values[interval] == "" {
			continue
		}
		effective := func(key string) int64 {
			if n, err := strconv.ParseInt(values[key], 10, 64); err == nil {
				return n
			}
			return env.Keys.Int64(config.Broker, "group."+key, layers)
		}
		if s, i := effective(session), effective(interval); s <= i {
			return code.Errorf(code.InvalidConfig, "%s (%d) must be more than %s (%d), or members that are alive time out.", session, s, interval, i)
		}
	}
	if name := values[deadLetterTopic]; name != "" {
		if err := ValidateTopicName(name); err != nil {
			return code.Errorf(code.InvalidConfig, "%s: %s", deadLetterTopic, err)
		}
		if strings.HasPrefix(name, "__") {
			return code.Errorf(code.InvalidConfig, "%s=%s: names that begin with __ belong to internal topics; choose another one.", deadLetterTopic, name)
		}
	}
	// Other lists of groups may have repeated elements, which are dropped.
	if err := config.ListOf()(values[rackTags]); err != nil {
		return code.Errorf(code.InvalidConfig, "%s: %s.", rackTags, err)
	}
	return nil
}

// Keys of groups with rules of their own.
const (
	deadLetterTopic = "errors.deadletterqueue.topic.name"
	rackTags        = "streams.rack.aware.assignment.tags"
)

// withinLimits returns an error if a number is outside the range that the brokers allow in the configuration of groups.
func withinLimits(env *Env, key string, n int64, layers config.Layers) error {
	lowest, highest := env.Keys.Limits(key, layers)
	return checkRange(key, n, lowest, highest)
}

func checkRange(key string, n int64, lowest, highest config.Limit) error {
	switch {
	case n < lowest.Value:
		return code.Errorf(code.InvalidConfig, "%s=%d is less than the brokers' %s (%d); make it at least that.", key, n, lowest.Key, lowest.Value)
	case n > highest.Value:
		return code.Errorf(code.InvalidConfig, "%s=%d is more than the brokers' %s (%d); make it at most that.", key, n, highest.Key, highest.Value)
	}
	return nil
}
