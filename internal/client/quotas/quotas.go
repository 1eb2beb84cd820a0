// Package quotas lists and changes the quotas of users, client ids and IP addresses.
package quotas

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/team"
)

// Default is how a Quota names the default for all that have no quota of their own.
const Default = "<default>"

// Limit is a kind of quota.
type Limit struct {
	// Name is its flag in klamm quota.
	Name string
	// Key is its name in Kafka.
	Key string
	// Help says what it limits.
	Help string
}

// Limits returns all kinds of quotas, in the order of Quota's fields.
func Limits() []Limit {
	return []Limit{
		{"produce", "producer_byte_rate", "bytes that may be produced per second, such as 10MB"},
		{"consume", "consumer_byte_rate", "bytes that may be consumed per second, such as 10MB"},
		{"request-time", "request_percentage", "time that requests may take, in percent of one processor"},
		{"partitions", "controller_mutation_rate", "partitions that may be created and deleted per second"},
		{"connections", "connection_creation_rate", "connections that an address may open per second"},
	}
}

// Parse reads a value of the limit as people write it, such as 10MB, or as lists print it, such as 10 MB/s, 20 % or 5/s.
func (l Limit) Parse(value string) (float64, error) {
	unit := "/s"
	if l.Key == "request_percentage" {
		unit = "%"
	}
	amount := strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(value), unit))

	if strings.HasSuffix(l.Key, "_byte_rate") {
		n, err := humanize.ParseSize(amount)
		return float64(n), err
	}

	n, err := strconv.ParseFloat(amount, 64)
	if err != nil {
		return 0, fmt.Errorf("%q is not a number", value)
	}
	return n, nil
}

// Quota is what one entity may use.
type Quota struct {
	User        string   `json:"user"`      // empty if it is for all users
	ClientID    string   `json:"client_id"` // empty if it is for all client ids
	IP          string   `json:"ip"`        // empty if it is not for addresses
	Produce     *float64 `json:"producer_byte_rate"`
	Consume     *float64 `json:"consumer_byte_rate"`
	RequestTime *float64 `json:"request_percentage"`
	Partitions  *float64 `json:"controller_mutation_rate"`
	Connections *float64 `json:"connection_creation_rate"`
}

// NewQuota returns what a cluster has described.
func NewQuota(d kadm.DescribedClientQuota) (q Quota) {
	for _, e := range d.Entity {
		name := Default
		if e.Name != nil {
			name = *e.Name
		}
		*map[string]*string{"user": &q.User, "client-id": &q.ClientID, "ip": &q.IP}[e.Type] = name
	}
	limits := Limits()
	for _, v := range d.Values {
		for i, to := range []**float64{&q.Produce, &q.Consume, &q.RequestTime, &q.Partitions, &q.Connections} {
			if limits[i].Key == v.Key {
				*to = &v.Value
			}
		}
	}
	return q
}

// CheckEntity refuses an entity that has an address and something else.
func CheckEntity(e kadm.ClientQuotaEntity) error {
	if len(e) > 1 && slices.ContainsFunc(e, func(c kadm.ClientQuotaEntityComponent) bool { return c.Type == "ip" }) {
		return failure.Invalid("an address has quotas of its own; name it without a user or client id")
	}
	return nil
}

// CheckNames refuses an entity whose user or client id was meant to be another, so that its quotas would limit nobody.
func CheckNames(e kadm.ClientQuotaEntity) error {
	for _, part := range e {
		var err error
		switch {
		case client.Deref(part.Name) == "":
		case part.Type == "user":
			err = auth.CheckOneUser(*part.Name)
		default:
			err = auth.CheckName(part.Type, *part.Name)
		}
		if err != nil {
			return failure.Invalid("%v", err)
		}
	}
	return nil
}

// List returns the quotas of an entity and the more specific ones. An empty entity finds all. Users that have only the limits of
// a team are left out.
func List(ctx context.Context, cl *client.Client, e kadm.ClientQuotaEntity) (kadm.DescribedClientQuotas, error) {
	found, err := cl.Admin.DescribeClientQuotas(ctx, false, filter(e))
	if err != nil {
		return nil, failure.Wrap(err, "could not list the quotas")
	}
	return slices.DeleteFunc(found, func(d kadm.DescribedClientQuota) bool {
		return !slices.ContainsFunc(d.Values, func(v kadm.ClientQuotaValue) bool { return !team.IsKey(v.Key) })
	}), nil
}

// PlanRemoval returns the change that removes those quotas of exactly one entity whose keys remove accepts. It fails if there are
// none.
func PlanRemoval(ctx context.Context, cl *client.Client, e kadm.ClientQuotaEntity, remove func(key string) bool) (Change, error) {
	change := Change{Entity: e}
	found, err := cl.Admin.DescribeClientQuotas(ctx, true, filter(e))
	if err != nil {
		return change, failure.Wrap(err, "could not list the quotas")
	}
	for _, d := range found {
		for _, v := range d.Values {
			if remove(v.Key) && slices.ContainsFunc(Limits(), func(l Limit) bool { return l.Key == v.Key }) {
				change.Ops = append(change.Ops, kadm.AlterClientQuotaOp{Key: v.Key, Remove: true})
			}
		}
	}
	if len(change.Ops) == 0 {
		return change, failure.NotFound("quota of", humanize.QuotaEntity(e), "klamm quota list")
	}
	return change, nil
}

// Change sets and removes quotas of one entity.
type Change = kadm.AlterClientQuotaEntry

// Apply makes a change.
func Apply(ctx context.Context, cl *client.Client, change Change) error {
	if err := check(change); err != nil {
		return err
	}

	res, err := cl.Admin.AlterClientQuotas(ctx, []Change{change})
	return refusal(change, res, err)
}

// Validate asks the cluster whether it would accept a change.
func Validate(ctx context.Context, cl *client.Client, change Change) error {
	if err := check(change); err != nil {
		return err
	}

	res, err := cl.Admin.ValidateAlterClientQuotas(ctx, []Change{change})
	return refusal(change, res, err)
}

// check lets quotas be removed under any name, because other tools may have set them.
func check(change Change) error {
	if slices.ContainsFunc(change.Ops, func(op kadm.AlterClientQuotaOp) bool { return !op.Remove }) {
		return CheckNames(change.Entity)
	}
	return nil
}

func refusal(change Change, res kadm.AlteredClientQuotas, err error) error {
	message := ""
	if err == nil && len(res) > 0 {
		err, message = res[0].Err, res[0].ErrMessage
	}
	if err == nil {
		return nil
	}
	f := failure.Wrap(err, "could not change the quotas of %s", humanize.QuotaEntity(change.Entity))
	if message != "" {
		f.Why = message
	}
	return f
}

func filter(e kadm.ClientQuotaEntity) (want []kadm.DescribeClientQuotaComponent) {
	for _, c := range e {
		w := kadm.DescribeClientQuotaComponent{Type: c.Type, MatchName: c.Name, MatchType: kmsg.QuotasMatchTypeExact}
		if c.Name == nil {
			w.MatchType = kmsg.QuotasMatchTypeDefault
		}
		want = append(want, w)
	}
	return want
}
