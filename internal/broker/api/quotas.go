package api

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/quota"
)

// quotaAPIs serves the APIs that set and describe the quotas of clients (KIP-546).
type quotaAPIs struct {
	permissions
	failures
	controller *controllerClient
	teams      *teamAPI
}

// alterClientQuotas sets and removes quotas.
func (api *quotaAPIs) alterClientQuotas(ctx context.Context, c *rpc.Call, q *wire.AlterClientQuotasRequest, r *rpc.Reply) wire.Message {
	if tooMany(r, len(q.Entries)) {
		return nil
	}
	a := &wire.AlterClientQuotasResponse{Entries: []wire.AlterClientQuotasResponseEntryData{}}
	fail := func(e *wire.AlterClientQuotasRequestEntryData, err error) {
		d := wire.AlterClientQuotasResponseEntryData{Entity: []wire.AlterClientQuotasResponseEntityData{}}
		d.ErrorCode, d.ErrorMessage = api.failure(err)
		for _, part := range e.Entity {
			d.Entity = append(d.Entity, wire.AlterClientQuotasResponseEntityData{EntityType: part.EntityType, EntityName: part.EntityName})
		}
		a.Entries = append(a.Entries, d)
	}
	allowed := api.allowed(c, auth.AlterConfigs, auth.Cluster, auth.ClusterName)
	ask := &wire.AlterClientQuotasRequest{ValidateOnly: q.ValidateOnly}
	for i := range q.Entries {
		e := &q.Entries[i]
		if !allowed {
			fail(e, code.ClusterAuthorizationFailed)
		} else if host := unknownHost(ctx, e.Entity); host != "" {
			fail(e, code.Errorf(code.InvalidRequest, "%s is neither an IP address nor the name of a host that this broker can look up.", host))
		} else {
			ask.Entries = append(ask.Entries, *e)
		}
	}
	if len(ask.Entries) == 0 {
		return a
	}
	response, err := api.controller.ask(ctx, c, ask)
	if err != nil {
		for i := range ask.Entries {
			fail(&ask.Entries[i], err)
		}
		return a
	}
	a.Entries = append(a.Entries, response.(*wire.AlterClientQuotasResponse).Entries...)
	return a
}

// unknownHost returns the name of the host in an entity if it has no address. The controller has no network to look it up.
func unknownHost(ctx context.Context, entity []wire.AlterClientQuotasRequestEntityData) string {
	if len(entity) != 1 || entity[0].EntityType != quota.IP || entity[0].EntityName == nil || *entity[0].EntityName == "" {
		return ""
	}
	host := *entity[0].EntityName
	if _, err := netip.ParseAddr(host); err == nil {
		return ""
	}
	if _, err := net.DefaultResolver.LookupHost(ctx, host); err == nil {
		return ""
	}
	return host
}

// Match types of DescribeClientQuotas (KIP-546).
const (
	matchExactly = 0
	matchDefault = 1
	matchAny     = 2
)

// describeClientQuotas lists the quotas of the entities that match a filter, or describes teams.
func (api *quotaAPIs) describeClientQuotas(ctx context.Context, c *rpc.Call, q *wire.DescribeClientQuotasRequest,
	_ *rpc.Reply) wire.Message {
	if name, ok := q.Tags.Field(tagged.Teams); ok {
		return api.teams.describe(ctx, c, string(name))
	}

	a := &wire.DescribeClientQuotasResponse{}
	err := checkQuotaFilter(q.Components)
	if !api.allowed(c, auth.DescribeConfigs, auth.Cluster, auth.ClusterName) {
		err = code.ClusterAuthorizationFailed
	}
	if err != nil {
		a.ErrorCode, a.ErrorMessage = api.failure(err)
		return a
	}
	a.Entries = []wire.DescribeClientQuotasResponseEntryData{}
	if q.Strict && len(q.Components) == 0 {
		return a
	}
	for entity, values := range api.controller.feed.Image().Quotas() {
		if q.Strict && len(entity) != len(q.Components) || slices.ContainsFunc(q.Components, func(f quotaFilter) bool { return !matches(f, entity) }) {
			continue
		}
		e := wire.DescribeClientQuotasResponseEntryData{}
		for _, part := range entity {
			e.Entity = append(e.Entity, wire.DescribeClientQuotasResponseEntityData{EntityType: part.EntityType, EntityName: part.EntityName})
		}
		for _, key := range slices.Sorted(maps.Keys(values)) {
			e.Values = append(e.Values, wire.DescribeClientQuotasResponseValueData{KeyField: key, Value: values[key]})
		}
		a.Entries = append(a.Entries, e)
	}
	return a
}

// quotaFilter is what one part of an entity has to be like.
type quotaFilter = wire.DescribeClientQuotasRequestComponentData

// matches reports whether an entity has a part that a filter lets through.
func matches(f quotaFilter, entity []wire.ClientQuotaRecordEntityData) bool {
	return slices.ContainsFunc(entity, func(e wire.ClientQuotaRecordEntityData) bool {
		switch {
		case e.EntityType != f.EntityType:
			return false
		case f.MatchType == matchAny:
			return true
		case f.MatchType == matchDefault || e.EntityName == nil:
			return e.EntityName == nil && f.MatchType == matchDefault
		}
		return *e.EntityName == *f.Match
	})
}

// checkQuotaFilter validates a filter. Its entity types must exist, be unique and be allowed together.
func checkQuotaFilter(components []quotaFilter) error {
	seen := map[string]bool{}
	for _, c := range components {
		switch {
		case c.EntityType == "":
			return code.Errorf(code.InvalidRequest, "the entity type is empty; use user, client-id or ip")
		case seen[c.EntityType]:
			return code.Errorf(code.InvalidRequest, "the filter has entity type %s twice; use each type once", c.EntityType)
		case !slices.Contains([]string{quota.User, quota.ClientID, quota.IP}, c.EntityType):
			return code.Errorf(code.UnsupportedVersion, "unknown entity type %q; use user, client-id or ip", c.EntityType)
		case c.MatchType < matchExactly || c.MatchType > matchAny:
			return code.Errorf(code.InvalidRequest, "unknown match type %d; use 0 for a name, 1 for the default or 2 for any", c.MatchType)
		case c.MatchType == matchExactly && c.Match == nil:
			return code.Errorf(code.InvalidRequest, "the filter for %s needs a name with match type 0; add one, or use match type 2 for any", c.EntityType)
		case c.MatchType != matchExactly && c.Match != nil:
			return code.Errorf(code.InvalidRequest, "the filter for %s must not have a name with match types 1 and 2", c.EntityType)
		}
		seen[c.EntityType] = true
	}
	if seen[quota.IP] && len(seen) > 1 {
		return code.Errorf(code.InvalidRequest, "entity type ip cannot be combined with user or client-id; describe its quotas separately")
	}
	return nil
}

// Keys that say over which time the rates of clients are measured.
const (
	KeyQuotaSamples    = "quota.window.num"
	KeyQuotaSampleSize = "quota.window.size.seconds"
)

// configKeysOfQuotas returns the configuration keys of clients' quotas.
func configKeysOfQuotas() []config.Key {
	return []config.Key{
		{Name: KeyQuotaSamples, Scope: config.Broker, Kind: config.Int, Default: "11", Check: config.Positive(),
			Doc: "The number of samples that the rates of clients with quotas are measured over."},
		{Name: KeyQuotaSampleSize, Scope: config.Broker, Kind: config.Int, Default: "1", Check: config.Positive(),
			Doc: "The length of a sample for the rates of clients with quotas, in seconds."},
	}
}
