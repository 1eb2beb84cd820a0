package console

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/quotas"
)

// quotaEntity has the names of an entity by their types: user, client-id or ip. Null stands for the default.
type quotaEntity map[string]*string

func (names quotaEntity) parse() (e kadm.ClientQuotaEntity, err error) {
	for _, kind := range []string{"user", "client-id", "ip"} {
		if name, ok := names[kind]; ok && (name == nil || *name != "") {
			e = append(e, kadm.ClientQuotaEntityComponent{Type: kind, Name: name})
		}
	}
	if len(e) == 0 || len(e) < len(names) {
		return nil, failure.Invalid("say whose quota it is: a user, a client id or an IP address")
	}
	return e, quotas.CheckEntity(e)
}

// quotaRow is the quota of one entity.
type quotaRow struct {
	quotas.Quota
	Entity quotaEntity `json:"entity"`
	// Version is empty if the entity has no quota.
	Version string `json:"version"`
}

func newQuotaRow(d kadm.DescribedClientQuota) quotaRow {
	for i := range d.Values {
		d.Values[i].Value = min(d.Values[i].Value, math.MaxFloat64) // brokers accept an infinite limit, but JSON has none
	}

	r := quotaRow{Quota: quotas.NewQuota(d), Entity: quotaEntity{}}
	r.Version = versionOf(r.Quota)
	for _, c := range d.Entity {
		r.Entity[c.Type] = c.Name
	}
	return r
}

// findQuota returns a row without limits if the entity has no quota.
func findQuota(q *request, entity kadm.ClientQuotaEntity) (quotaRow, error) {
	found, err := quotas.List(q.ctx, q.client, entity)
	for _, d := range found {
		if len(d.Entity) == len(entity) { // the others are more specific
			return newQuotaRow(d), nil
		}
	}
	return quotaRow{}, err
}

func checkQuotaSeen(q *request, entity kadm.ClientQuotaEntity, seen string) error {
	current, err := findQuota(q, entity)
	if err != nil {
		return err
	}

	return checkSeen("the quota of "+humanize.QuotaEntity(entity), seen, current.Version)
}

// describeQuota takes a quotaEntity in JSON as the parameter entity.
func describeQuota(q *request) (any, error) {
	var names quotaEntity
	if err := json.Unmarshal([]byte(q.query.Get("entity")), &names); err != nil {
		return nil, failure.Input(err, "the entity is invalid")
	}

	entity, err := names.parse()
	if err != nil {
		return nil, err
	}
	return findQuota(q, entity)
}

func listQuotas(q *request) (any, error) {
	found, err := quotas.List(q.ctx, q.client, nil)
	if err != nil {
		return nil, err
	}

	var all []quotaRow
	for _, d := range found {
		r := newQuotaRow(d)
		if q.matches(r.User, r.ClientID, r.IP) || strings.TrimSpace(q.query.Get("filter")) == "User:"+r.User {
			all = append(all, r)
		}
	}
	slices.SortStableFunc(all, func(a, b quotaRow) int {
		return cmp.Or(strings.Compare(a.IP, b.IP), strings.Compare(a.User, b.User), strings.Compare(a.ClientID, b.ClientID))
	})
	page, err := paginate(q, all)
	return list{page, len(all)}, err
}

func setQuota(q *request) (any, error) {
	var body struct {
		Entity quotaEntity
		Limits map[string]string // by the names of quotas.Limits
		Seen   string
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	entity, err := body.Entity.parse()
	if err != nil {
		return nil, err
	}
	change := quotas.Change{Entity: entity}
	for _, l := range quotas.Limits() {
		if text := body.Limits[l.Name]; text != "" {
			value, err := l.Parse(text)
			if err != nil {
				return nil, failure.Invalid("%s: %s", l.Name, err)
			}
			change.Ops = append(change.Ops, kadm.AlterClientQuotaOp{Key: l.Key, Value: value})
		}
	}
	if len(change.Ops) == 0 {
		return nil, failure.Invalid("fill in at least one limit")
	}

	if err := checkQuotaSeen(q, entity, body.Seen); err != nil {
		return nil, err
	}
	return nil, quotas.Apply(q.ctx, q.client, change)
}

func clearQuota(q *request) (any, error) {
	var body struct {
		Entity quotaEntity
		Keys   []string
		Seen   string
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	entity, err := body.Entity.parse()
	if err != nil {
		return nil, err
	}
	change, err := quotas.PlanRemoval(q.ctx, q.client, entity, func(key string) bool { return slices.Contains(body.Keys, key) })
	if err != nil {
		return nil, err
	}

	if err := checkQuotaSeen(q, entity, body.Seen); err != nil {
		return nil, err
	}
	return nil, quotas.Apply(q.ctx, q.client, change)
}
