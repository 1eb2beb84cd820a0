package kafka

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/config"
)

// scramMechanisms are the keys for credentials in a user's configuration.
func scramMechanisms() map[string]kadm.ScramMechanism {
	return map[string]kadm.ScramMechanism{"SCRAM-SHA-256": kadm.ScramSha256, "SCRAM-SHA-512": kadm.ScramSha512}
}

// alterQuotas changes the quotas of users, clients and addresses, or the credentials of a user.
func (c configsRun) alterQuotas(add map[string]string, remove []string) error {
	keys := append(slices.Sorted(maps.Keys(add)), remove...)
	scram, quotas := 0, 0
	others := slices.DeleteFunc(slices.Clone(keys), func(k string) bool {
		if _, ok := scramMechanisms()[k]; ok && c.kinds[0] == "users" && len(c.kinds) == 1 {
			scram++
			return true
		}
		allowed := []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"}
		if c.kinds[0] == "ips" {
			allowed = []string{"connection_creation_rate"}
		}
		if !slices.Contains(allowed, k) {
			return false
		}
		quotas++
		return true
	})
	bad := strings.Join(others, ", ")
	switch {
	case len(others) > 0 && c.kinds[0] == "ips":
		return saysf("Only connection quota configs can be added for 'ips' using --bootstrap-server. Unexpected config names: %s", bad)
	case len(others) > 0 && slices.Contains(c.kinds, "clients"):
		return saysf("Only quota configs can be added for 'clients' using --bootstrap-server. Unexpected config names: Set(%s)", bad)
	case len(others) > 0:
		return saysf("Only quota and SCRAM credential configs can be added for 'users' using --bootstrap-server. Unexpected config names: Set(%s)", bad)
	case scram > 0 && c.names[0] == "":
		return saysf("The use of --entity-default or --user-defaults is not allowed with User SCRAM Credentials using --bootstrap-server.")
	case scram > 0 && quotas > 0:
		return saysf("Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using --bootstrap-server.")
	case scram > 0:
		return c.alterSCRAM(add, remove)
	}
	present, err := c.quotas()
	if err != nil {
		return err
	}
	entry := kadm.AlterClientQuotaEntry{}
	for i, kind := range c.kinds {
		e := kadm.ClientQuotaEntityComponent{Type: quotaType(kind)}
		if c.names[i] != "" {
			e.Name = &c.names[i]
		}
		entry.Entity = append(entry.Entity, e)
	}
	for k, text := range add {
		v, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return saysf("Cannot parse quota configuration value for %s: %s", k, text)
		}
		entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: k, Value: v})
	}
	for _, k := range remove {
		if len(present) == 0 || !slices.ContainsFunc(present[0].Values, func(v kadm.ClientQuotaValue) bool { return v.Key == k }) {
			return saysf("Invalid config(s): %s", k)
		}
		entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: k, Remove: true})
	}
	res, err := c.cl.Admin.AlterClientQuotas(c.ctx, []kadm.AlterClientQuotaEntry{entry})
	if err != nil {
		return err
	}
	return failure.WithMessage(res[0].Err, res[0].ErrMessage)
}

// quotaType returns the name of a kind of entity in quota requests.
func quotaType(kind string) string {
	if kind == "clients" {
		return "client-id"
	}
	return strings.TrimSuffix(kind, "s")
}

// quotas returns the quotas of the entities that the command line names.
func (c configsRun) quotas() (kadm.DescribedClientQuotas, error) {
	var want []kadm.DescribeClientQuotaComponent
	for i, kind := range c.kinds {
		w := kadm.DescribeClientQuotaComponent{Type: quotaType(kind), MatchType: kmsg.QuotasMatchTypeAny}
		switch {
		case i >= len(c.names):
		case c.names[i] == "":
			w.MatchType = kmsg.QuotasMatchTypeDefault
		default:
			w.MatchType, w.MatchName = kmsg.QuotasMatchTypeExact, &c.names[i]
		}
		want = append(want, w)
	}
	return c.cl.Admin.DescribeClientQuotas(c.ctx, true, want)
}

// describeQuotas lists quotas.
func (c configsRun) describeQuotas() error {
	all, err := c.quotas()
	if err != nil {
		return err
	}
	for _, q := range all {
		var of, values []string
		for _, kind := range []string{"user", "client-id", "ip"} {
			title := strings.Replace(kind, "user", "user-principal", 1)
			for _, e := range q.Entity {
				switch {
				case e.Type != kind:
				case e.Name == nil:
					of = append(of, "the default "+title)
				default:
					of = append(of, fmt.Sprintf("%s '%s'", title, *e.Name))
				}
			}
		}
		for _, v := range q.Values {
			values = append(values, v.Key+"="+config.FormatDouble(v.Value, 64))
		}
		slices.Sort(values)
		c.printf("Quota configs for %s are %s\n", strings.Join(of, ", "), strings.Join(values, ", "))
	}
	return nil
}

// describeSCRAM lists which credentials users have.
func (c configsRun) describeSCRAM() error {
	res, err := c.cl.Admin.DescribeUserSCRAMs(c.ctx, c.names...)
	if err != nil {
		return err
	}
	for _, u := range res.Sorted() {
		if errors.Is(u.Err, kerr.ResourceNotFound) {
			continue
		}
		if u.Err != nil {
			cause := strings.TrimPrefix(caused(failure.WithMessage(u.Err, u.ErrMessage)), "org.apache.kafka.common.errors.")
			c.printf("Error retrieving SCRAM credential configs for user-principal '%s': %s\n", u.User, cause)
			continue
		}
		infos := client.Map(u.CredInfos, func(i kadm.CredInfo) string { return fmt.Sprintf("%s=iterations=%d", i.Mechanism, i.Iterations) })
		c.printf("SCRAM credential configs for user-principal '%s' are %s\n", u.User, strings.Join(infos, ", "))
	}
	return nil
}

// alterSCRAM sets and deletes the credentials of a user.
func (c configsRun) alterSCRAM(add map[string]string, remove []string) error {
	user := c.names[0]
	del := client.Map(remove, func(m string) kadm.DeleteSCRAM { return kadm.DeleteSCRAM{User: user, Mechanism: scramMechanisms()[m]} })
	form := regexp.MustCompile(`^(?:iterations=(-?[0-9]*),)?password=(.*)$`)
	var set []kadm.UpsertSCRAM
	for m, credential := range add {
		f := form.FindStringSubmatch(credential)
		if f == nil {
			return saysf("Invalid credential property %s=%s", strings.ReplaceAll(m, "-", "_"), credential)
		}
		n := 4096
		if f[1] != "" && f[1] != "-1" {
			n, _ = strconv.Atoi(f[1])
		}
		if n < 4096 {
			return saysf("Iterations %d is less than the minimum 4096 required for %s", n, m)
		}
		set = append(set, kadm.UpsertSCRAM{User: user, Mechanism: scramMechanisms()[m], Iterations: int32(n), Password: f[2]})
	}
	res, err := c.cl.Admin.AlterUserSCRAMs(c.ctx, del, set)
	if err != nil {
		return err
	}
	return failure.WithMessage(res[user].Err, res[user].ErrMessage)
}
