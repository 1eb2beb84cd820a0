package api

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// Shorter names for the types of DescribeConfigs.
type (
	configsAsked  = wire.DescribeConfigsRequestDescribeConfigsResource
	configsResult = wire.DescribeConfigsResponseDescribeConfigsResult
	configEntry   = wire.DescribeConfigsResponseDescribeConfigsResourceResult
	configSynonym = wire.DescribeConfigsResponseDescribeConfigsSynonym
)

// configAPIs serves the APIs about the configuration of topics, brokers, loggers, groups and metrics subscriptions.
type configAPIs struct {
	permissions
	failures
	endpoints
	settings
	controller *controllerClient
	loggers    Loggers
}

// describeConfigs returns the configuration of resources, with the source of each value (KIP-226). As in Kafka,
// resources that the client may not see come last.
func (api *configAPIs) describeConfigs(c *rpc.Call, q *wire.DescribeConfigsRequest, _ *rpc.Reply) wire.Message {
	image := api.feed.Image()
	a := &wire.DescribeConfigsResponse{Results: []configsResult{}}
	var refused []configsResult
	for i := range q.Resources {
		asked := &q.Resources[i]
		r := configsResult{ResourceType: asked.ResourceType, ResourceName: asked.ResourceName, Configs: []configEntry{}}
		err := api.mayOnConfigs(c, auth.DescribeConfigs, asked.ResourceType, asked.ResourceName)
		if err != nil {
			r.ErrorCode, r.ErrorMessage = api.failure(err)
			refused = append(refused, r)
			continue
		}
		if entries, err := api.configsOf(image, asked); err != nil {
			r.ErrorCode, r.ErrorMessage = api.failure(err)
		} else {
			r.Configs = tailor(entries, asked.ConfigurationKeys, q.IncludeSynonyms, q.IncludeDocumentation)
		}
		a.Results = append(a.Results, r)
	}
	a.Results = append(a.Results, refused...)
	return a
}

// mayOnConfigs returns an error if the client may not describe or alter the configuration of a resource.
func (api *configAPIs) mayOnConfigs(c *rpc.Call, op auth.Operation, kind int8, name string) error {
	switch kind {
	case metadata.TopicResource:
		if !api.allowed(c, op, auth.Topic, name) {
			return code.TopicAuthorizationFailed
		}
	case metadata.GroupResource:
		if !api.allowed(c, op, auth.Group, name) {
			return code.GroupAuthorizationFailed
		}
	default:
		if !api.allowed(c, op, auth.Cluster, auth.ClusterName) {
			return code.ClusterAuthorizationFailed
		}
	}
	return nil
}

// configsOf returns all entries of a resource, with synonyms and documentation.
func (api *configAPIs) configsOf(image *metadata.Image, asked *configsAsked) ([]configEntry, error) {
	name := asked.ResourceName
	layers := api.layers(image)
	switch asked.ResourceType {
	case metadata.TopicResource:
		if err := controller.ValidateTopicName(name); err != nil {
			return nil, err
		}
		if image.Topic(name) == nil {
			return nil, code.UnknownTopicOrPartition
		}
		layers.Resource = image.Config(metadata.TopicResource, name)
		return api.entries(config.Topic, layers), nil
	case metadata.BrokerResource:
		if name == "" {
			return api.defaultsOfBrokers(layers), nil
		}
		if err := api.isMine(name); err != nil {
			return nil, err
		}
		return api.brokerEntries(layers), nil
	case metadata.BrokerLoggerResource:
		if err := api.loggersAreMine(name, true); err != nil {
			return nil, err
		}
		return api.loggerEntries(), nil
	case metadata.ClientMetricsResource:
		if name == "" {
			return nil, code.Errorf(code.InvalidRequest, "Client metrics subscription name must not be empty.")
		}
		layers.Resource = image.Config(metadata.ClientMetricsResource, name)
		return api.entries(config.ClientMetrics, layers), nil
	case metadata.GroupResource:
		if name == "" {
			return nil, code.Errorf(code.InvalidRequest, "Group name must not be empty.")
		}
		layers.Resource = image.Config(metadata.GroupResource, name)
		return api.entries(config.Group, layers), nil
	}
	return nil, unknownResource(asked.ResourceType)
}

// isMine returns an error unless the resource name is this broker's id.
func (api *configAPIs) isMine(name string) error {
	id, isNumber := parseBrokerID(name)
	if !isNumber {
		return code.Errorf(code.InvalidRequest, "Broker id must be an integer, but it is: %s", name)
	}
	if id != api.nodeID {
		return code.Errorf(code.InvalidRequest, "Unexpected broker id, expected %d or empty string, but received %s; send the request to that broker.", api.nodeID, name)
	}
	return nil
}

// parseBrokerID parses a broker's id.
func parseBrokerID(name string) (id int32, isNumber bool) {
	n, err := strconv.ParseInt(name, 10, 32)
	return int32(n), err == nil
}

// entries returns all keys of a scope with their effective values.
func (api *configAPIs) entries(scope config.Scope, layers config.Layers) []configEntry {
	keys := api.keys.Keys(scope)
	list := make([]configEntry, 0, len(keys))
	for _, k := range keys {
		list = append(list, api.entry(k, layers))
	}
	return list
}

// brokerEntries returns this broker's keys, including unknown ones that are set.
func (api *configAPIs) brokerEntries(layers config.Layers) []configEntry {
	list := api.entries(config.Broker, layers)
	seen := map[string]bool{}
	for _, values := range []map[string]string{layers.Broker, layers.ClusterDefault, layers.Static} {
		for _, name := range slices.Sorted(maps.Keys(values)) {
			if _, known := api.keys.Lookup(config.Broker, name); known || seen[name] {
				continue
			}
			seen[name] = true
			list = append(list, unknownEntry(name, layers))
		}
	}
	return list
}

// defaultsOfBrokers returns the keys that were set for all brokers at run time.
func (api *configAPIs) defaultsOfBrokers(layers config.Layers) []configEntry {
	list := []configEntry{}
	for _, name := range slices.Sorted(maps.Keys(layers.ClusterDefault)) {
		k, ok := api.keys.Lookup(config.Broker, name)
		if !ok {
			list = append(list, unknownEntry(name, config.Layers{ClusterDefault: layers.ClusterDefault}))
			continue
		}
		e := api.entry(k, config.Layers{ClusterDefault: layers.ClusterDefault})
		e.Synonyms = slices.DeleteFunc(e.Synonyms, func(s configSynonym) bool { return s.Source != int8(config.DynamicDefaultBroker) })
		list = append(list, e)
	}
	return list
}

// unknownEntry returns an entry without the value, as an unknown key may be the secret of a plug-in.
func unknownEntry(name string, layers config.Layers) configEntry {
	e := configEntry{Name: name, IsSensitive: true, ReadOnly: true}
	for _, l := range []struct {
		values map[string]string
		source config.Source
	}{{layers.Broker, config.DynamicBroker}, {layers.ClusterDefault, config.DynamicDefaultBroker}, {layers.Static, config.StaticBroker}} {
		if _, ok := l.values[name]; ok {
			e.Synonyms = append(e.Synonyms, configSynonym{Name: name, Source: int8(l.source)})
		}
	}
	e.ConfigSource = e.Synonyms[0].Source
	return e
}

// entry returns a key with its effective value, which is null for secrets.
func (api *configAPIs) entry(k *config.Key, layers config.Layers) configEntry {
	value, null, source := api.keys.Value(k.Scope, k.Name, layers)
	doc := k.Doc
	if k.NoEffect != "" {
		doc += " It has no effect here: " + k.NoEffect + "."
	}
	e := configEntry{
		Name: k.Name, ReadOnly: k.Scope == config.Broker && k.Update == config.ReadOnly, IsDefault: source == config.Default,
		ConfigSource: int8(source), IsSensitive: k.Secret(), ConfigType: int8(k.Kind), Documentation: &doc,
	}
	if !null && !k.Secret() {
		e.Value = &value
	}
	for _, s := range api.keys.Synonyms(k.Scope, k.Name, layers) {
		synonym := configSynonym{Name: s.Name, Source: int8(s.Source)}
		if !k.Secret() {
			synonym.Value = &s.Value
		}
		e.Synonyms = append(e.Synonyms, synonym)
	}
	return e
}

// tailor removes the entries and details that were not requested. No keys means all.
func tailor(entries []configEntry, keys []string, synonyms, documentation bool) []configEntry {
	if len(keys) > 0 {
		entries = slices.DeleteFunc(entries, func(e configEntry) bool { return !slices.Contains(keys, e.Name) })
	}
	for i := range entries {
		if !synonyms || entries[i].Synonyms == nil {
			entries[i].Synonyms = []configSynonym{}
		}
		if !documentation {
			entries[i].Documentation = nil
		}
	}
	return entries
}

func unknownResource(kind int8) error {
	return code.Errorf(code.InvalidRequest, "Unknown resource type %d; topics are %d, brokers %d, their loggers %d, client metrics %d, groups %d.", kind,
		metadata.TopicResource, metadata.BrokerResource, metadata.BrokerLoggerResource, metadata.ClientMetricsResource, metadata.GroupResource)
}

// alterConfigs replaces the configuration of resources. Keys that the request does not mention are reset.
func (api *configAPIs) alterConfigs(ctx context.Context, c *rpc.Call, q *wire.AlterConfigsRequest, _ *rpc.Reply) wire.Message {
	a := &wire.AlterConfigsResponse{Responses: make([]wire.AlterConfigsResponseAlterConfigsResourceResponse, len(q.Resources))}
	ask := &wire.AlterConfigsRequest{ValidateOnly: q.ValidateOnly}
	var at []int // the places in a of what is asked
	named := repeated(q.Resources, func(r *wire.AlterConfigsRequestAlterConfigsResource) metadata.ConfigResource {
		return metadata.ConfigResource{Type: r.ResourceType, Name: r.ResourceName}
	})
	for i := range q.Resources {
		r := q.Resources[i]
		d := &a.Responses[i]
		d.ResourceType, d.ResourceName = r.ResourceType, r.ResourceName
		err := api.alterable(c, r.ResourceType, r.ResourceName, named)
		for _, k := range r.Configs {
			if err == nil && k.Name == tiering.KeyTakeOver {
				err = api.mayRestoreFromStore(c, k.Name, k.Value)
			}
		}
		if err == nil {
			err = api.ownReplacement(c, &r)
		}
		if err == nil && r.ResourceType == metadata.BrokerLoggerResource {
			err = code.Errorf(code.InvalidRequest, "Unknown resource type %d", r.ResourceType)
		}
		if err != nil {
			d.ErrorCode, d.ErrorMessage = api.failure(err)
			continue
		}
		ask.Resources, at = append(ask.Resources, r), append(at, i)
	}
	if len(ask.Resources) == 0 {
		return a
	}
	response, err := api.controller.ask(ctx, c, ask)
	for n, i := range at {
		if err != nil {
			a.Responses[i].ErrorCode, a.Responses[i].ErrorMessage = api.failure(err)
		} else {
			a.Responses[i] = response.(*wire.AlterConfigsResponse).Responses[n]
		}
	}
	return a
}

// incrementalAlterConfigs changes individual keys of resources (KIP-339).
func (api *configAPIs) incrementalAlterConfigs(ctx context.Context, c *rpc.Call, q *wire.IncrementalAlterConfigsRequest, _ *rpc.Reply) wire.Message {
	a := &wire.IncrementalAlterConfigsResponse{Responses: make([]wire.IncrementalAlterConfigsResponseAlterConfigsResourceResponse, len(q.Resources))}
	ask := &wire.IncrementalAlterConfigsRequest{ValidateOnly: q.ValidateOnly}
	var at []int // the places in a of what is asked
	named := repeated(q.Resources, func(r *wire.IncrementalAlterConfigsRequestAlterConfigsResource) metadata.ConfigResource {
		return metadata.ConfigResource{Type: r.ResourceType, Name: r.ResourceName}
	})
	for i := range q.Resources {
		r := q.Resources[i]
		d := &a.Responses[i]
		d.ResourceType, d.ResourceName = r.ResourceType, r.ResourceName
		isLogger := r.ResourceType == metadata.BrokerLoggerResource
		err := api.alterable(c, r.ResourceType, r.ResourceName, named)
		for _, k := range r.Configs {
			if err == nil && k.Name == tiering.KeyTakeOver {
				err = api.mayRestoreFromStore(c, k.Name, k.Value)
			}
		}
		if err == nil {
			err = api.ownChange(c, &r)
		}
		if err == nil && isLogger {
			if err = checkLoggerKeys(r.Configs); err == nil {
				err = api.alterLoggers(r.ResourceName, r.Configs, q.ValidateOnly)
			}
		}
		if err != nil {
			d.ErrorCode, d.ErrorMessage = api.failure(err)
			continue
		}
		if isLogger {
			continue
		}
		ask.Resources, at = append(ask.Resources, r), append(at, i)
	}
	if len(ask.Resources) == 0 {
		return a
	}
	response, err := api.controller.ask(ctx, c, ask)
	for n, i := range at {
		if err != nil {
			a.Responses[i].ErrorCode, a.Responses[i].ErrorMessage = api.failure(err)
		} else {
			a.Responses[i] = response.(*wire.IncrementalAlterConfigsResponse).Responses[n]
		}
	}
	return a
}

// repeated returns the resources of a request; the value is true for duplicates.
func repeated[T any](list []T, resource func(*T) metadata.ConfigResource) map[metadata.ConfigResource]bool {
	named := make(map[metadata.ConfigResource]bool, len(list))
	for i := range list {
		r := resource(&list[i])
		_, again := named[r]
		named[r] = again
	}
	return named
}

// alterable returns an error for duplicate resources, and for those that the client may not alter. The controller makes
// all other checks.
func (api *configAPIs) alterable(c *rpc.Call, kind int8, name string, again map[metadata.ConfigResource]bool) error {
	if again[metadata.ConfigResource{Type: kind, Name: name}] {
		return code.Errorf(code.InvalidRequest, "Each resource must appear at most once; '%s' of type %d does not.", name, kind)
	}
	return api.mayOnConfigs(c, auth.AlterConfigs, kind, name)
}

// listConfigResources returns the names of resources that have a configuration, of the requested types or of all types.
// Version 0 returns metrics subscriptions only (KIP-1142).
func (api *configAPIs) listConfigResources(c *rpc.Call, q *wire.ListConfigResourcesRequest, _ *rpc.Reply) wire.Message {
	a := &wire.ListConfigResourcesResponse{ConfigResources: []wire.ListConfigResourcesResponseConfigResource{}}
	if !api.allowed(c, auth.DescribeConfigs, auth.Cluster, auth.ClusterName) {
		a.ErrorCode = int16(code.ClusterAuthorizationFailed)
		return a
	}
	known := []int8{metadata.TopicResource, metadata.BrokerResource, metadata.BrokerLoggerResource, metadata.ClientMetricsResource, metadata.GroupResource}
	types := q.ResourceTypes
	switch {
	case c.Header.Version == 0:
		types = []int8{metadata.ClientMetricsResource}
	case len(types) == 0:
		types = known
	}
	if slices.ContainsFunc(types, func(t int8) bool { return !slices.Contains(known, t) }) {
		a.ErrorCode = int16(code.UnsupportedVersion)
		return a
	}
	add := func(kind int8, name string) {
		a.ConfigResources = append(a.ConfigResources, wire.ListConfigResourcesResponseConfigResource{ResourceName: name, ResourceType: kind})
	}
	image := api.feed.Image()
	for _, kind := range known {
		if !slices.Contains(types, kind) {
			continue
		}
		switch kind {
		case metadata.TopicResource:
			for t := range image.Topics() {
				add(kind, t.Name)
			}
		case metadata.BrokerResource, metadata.BrokerLoggerResource:
			api.reachable(image, c.Conn, false, func(broker *metadata.Broker, _ string, _ int32) { add(kind, brokerName(broker.ID)) })
		default:
			for r := range image.ConfigResources() {
				if r.Type == kind {
					add(kind, r.Name)
				}
			}
		}
	}
	return a
}
