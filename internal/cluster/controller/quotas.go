package controller

import (
	"cmp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/quota"
	"github.com/klamm/klamm/internal/security/team"
)

// alterClientQuotas decides on an AlterClientQuotas request (KIP-546). The response is a *wire.AlterClientQuotasResponse with one
// entry for each entity. One that is refused does not affect the others.
func alterClientQuotas(req *wire.AlterClientQuotasRequest) Decision {
	return func(img *metadata.Image, _ *Env) ([]metadata.Record, wire.Message, error) {
		var recs []metadata.Record
		resp := &wire.AlterClientQuotasResponse{Entries: []wire.AlterClientQuotasResponseEntryData{}}
		places := map[string]int{} // of entities in the response
		for i := range req.Entries {
			entity := entityOf(req.Entries[i].Entity)
			key := entityText(entity)
			at, again := places[key]
			if !again {
				at = len(resp.Entries)
				places[key] = at
				e := wire.AlterClientQuotasResponseEntryData{Entity: []wire.AlterClientQuotasResponseEntityData{}}
				for _, part := range entity {
					e.Entity = append(e.Entity, wire.AlterClientQuotasResponseEntityData{EntityType: part.EntityType, EntityName: part.EntityName})
				}
				resp.Entries = append(resp.Entries, e)
			}
			changes, err := alterQuotas(img, entity, req.Entries[i].Ops)
			if again { // as in Kafka, what came first stays
				changes, err = nil, code.Errorf(code.InvalidRequest, "The request has %s twice, and only the first change counts; name each entity once.", key)
			}
			resp.Entries[at].ErrorCode, resp.Entries[at].ErrorMessage = int16(code.Of(err)), code.Message(err)
			recs = append(recs, changes...)
		}
		if req.ValidateOnly {
			recs = nil
		}
		return recs, resp, nil
	}
}

// entityOf returns an entity as records have it, sorted by type. As in Kafka, the last part of a type counts.
func entityOf(parts []wire.AlterClientQuotasRequestEntityData) (entity []wire.ClientQuotaRecordEntityData) {
	for _, p := range slices.Backward(parts) {
		if !slices.ContainsFunc(entity, func(e wire.ClientQuotaRecordEntityData) bool { return e.EntityType == p.EntityType }) {
			entity = append(entity, wire.ClientQuotaRecordEntityData{EntityType: p.EntityType, EntityName: p.EntityName})
		}
	}
	slices.SortStableFunc(entity, func(a, b wire.ClientQuotaRecordEntityData) int { return cmp.Compare(a.EntityType, b.EntityType) })
	return entity
}

// entityText describes an entity in messages.
func entityText(entity []wire.ClientQuotaRecordEntityData) string {
	var parts []string
	for _, e := range entity {
		if e.EntityName == nil {
			parts = append(parts, "the default "+e.EntityType)
		} else {
			parts = append(parts, e.EntityType+" '"+*e.EntityName+"'")
		}
	}
	return strings.Join(parts, " and ")
}

// alterQuotas returns the records that change the quotas of an entity, or none if a change is not possible.
func alterQuotas(img *metadata.Image, entity []wire.ClientQuotaRecordEntityData, ops []wire.AlterClientQuotasRequestOpData) (recs []metadata.Record, err error) {
	if err := checkEntity(entity); err != nil {
		return nil, err
	}
	now := img.QuotasOf(entity)
	seen := map[string]bool{}
	for _, op := range ops {
		if seen[op.KeyField] {
			return nil, code.Errorf(code.InvalidRequest, "The quota %s of %s comes twice in the request; give it once.", op.KeyField, entityText(entity))
		}
		seen[op.KeyField] = true
		value, set := now[op.KeyField]
		if op.Remove {
			if set {
				recs = append(recs, &wire.ClientQuotaRecord{Entity: entity, KeyField: op.KeyField, Remove: true})
			}
			continue
		}
		if err := checkQuota(entity, op.KeyField, op.Value); err != nil {
			return nil, err
		}
		if !set || value != op.Value {
			recs = append(recs, &wire.ClientQuotaRecord{Entity: entity, KeyField: op.KeyField, Value: op.Value})
		}
	}
	if err := checkTeamIsWhole(entity, now, ops); err != nil {
		return nil, err
	}
	return recs, nil
}

// checkQuota returns an error if an entity cannot have that quota.
func checkQuota(entity []wire.ClientQuotaRecordEntityData, key string, value float64) error {
	if team.IsKey(key) {
		return checkTeamQuota(entity, key, value)
	}

	kind, known := quota.KindOf(key)
	if ofAddress := entity[0].EntityType == quota.IP; !known || ofAddress != (kind == quota.Connections) {
		return code.Errorf(code.InvalidRequest,
			"%s has no quota %s; addresses have %s, and users and client ids %s, %s, %s and %s.", entityText(entity), key,
			quota.Connections, quota.Produced, quota.Fetched, quota.RequestTime, quota.Mutations)
	}
	if err := kind.Check(value); err != nil {
		return code.Errorf(code.InvalidRequest, "For %s, %v.", entityText(entity), err)
	}
	return nil
}

// checkEntity returns an error if nothing can have quotas that is called like this. Brokers look up host names before they ask.
func checkEntity(entity []wire.ClientQuotaRecordEntityData) error {
	if len(entity) == 0 {
		return code.Errorf(code.InvalidRequest, "A quota belongs to nobody; name a user, a client id, both, or an IP address.")
	}
	for _, e := range entity {
		switch {
		case e.EntityType != quota.User && e.EntityType != quota.ClientID && e.EntityType != quota.IP:
			return code.Errorf(code.InvalidRequest, "Entities of type '%s' have no quotas; use %s, %s or %s.", e.EntityType, quota.User, quota.ClientID, quota.IP)
		case e.EntityName != nil && *e.EntityName == "":
			return code.Errorf(code.InvalidRequest, "The name of a %s is empty; leave it out for the default.", e.EntityType)
		case e.EntityType == quota.IP && len(entity) > 1:
			return code.Errorf(code.InvalidRequest, "An IP address cannot be combined with a user or a client id; set their quotas separately.")
		}
	}
	return nil
}

// Mutations is what clients have used of their quotas for creating and deleting partitions (KIP-599). It is soft state: a new
// controller begins with full buckets.
type Mutations struct {
	usage quota.Usage
	image *metadata.Image // whose quotas usage has
}

// mutation applies a client's quota to one request.
type mutation struct {
	env     *Env
	account *quota.Account // nil if there is no quota
	strict  bool
	wait    int32 // how long the client has to wait, in milliseconds
}

// mutation begins a request that creates or deletes partitions. Clients that send the version strictSince or a later one know the
// error that it gets beyond the quota.
func (e *Env) mutation(img *metadata.Image, by Asker, strictSince int16) *mutation {
	m := &e.Mutations
	if m.image == nil || !m.image.SharesQuotas(img) {
		m.usage.Set(quota.From(img, nil)[quota.Mutations], cmp.Or(e.Defaults.MutationWindow, quota.DefaultWindow))
	}
	m.image = img
	one := &mutation{env: e, strict: by.Version >= strictSince}
	if _, user, ok := strings.Cut(by.Principal, ":"); ok && m.usage.Limited() { // brokers ask for themselves without one
		one.account = m.usage.Of(quota.Client{User: user, ID: by.ClientID}, e.Now)
	}
	return one
}

// take counts n partitions, or returns THROTTLING_QUOTA_EXCEEDED.
func (m *mutation) take(n int) error {
	if m.account == nil {
		return nil
	}
	wait, ok := m.env.Mutations.usage.Spend(m.account, float64(n), m.strict, m.env.Now)
	m.wait = max(m.wait, int32(wait.Milliseconds()))
	if !ok {
		return code.Errorf(code.ThrottlingQuotaExceeded, "The quota %s is used up; wait %v.", quota.Mutations, wait)
	}
	return nil
}
