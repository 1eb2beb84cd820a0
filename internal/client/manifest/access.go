package manifest

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/quotas"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/client/users"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/scram"
	"github.com/klamm/klamm/internal/security/team"
)

func teamFields() []field {
	return []field{
		{"produce", team.KeyProduce, size},
		{"consume", team.KeyConsume, size},
		{"storage", team.KeyStorage, size},
		{"partitions", team.KeyPartitions, count},
		{"max-retention", team.KeyRetention, millis},
		{"min-replication-factor", team.KeyReplicas, count},
	}
}

func (l *loader) team(n node) {
	n.allow(fieldNames(teamFields(), "allow-compaction", "groups", "password")...)
	n.check(team.CheckName(n.key))

	limits := map[string]float64{}
	for _, f := range teamFields() {
		if value := n.get(f.name); value.isPresent() && value.text() != "none" {
			number, err := f.unit.read(value.text())
			value.check(cmp.Or(err, team.CheckValue(f.key, float64(number))))
			limits[f.key] = float64(number)
		}
	}

	t := Team{Limits: team.LimitsOf(limits)}
	t.Limits.Compaction = n.get("allow-compaction").isTrue()
	for _, group := range n.get("groups").items() {
		t.Groups = append(t.Groups, strings.TrimPrefix(group.required().text(), "Group:"))
	}
	l.Teams[n.key] = t

	if password := n.get("password"); password.isPresent() {
		l.declare(Users, n.key, password)
		l.Users[n.key] = User{User: users.User{Name: n.key}, Password: l.password(password, n.key)}
	}
}

func (l *loader) user(n node) {
	n.allow("password", "mechanisms", "iterations")
	n.check(auth.CheckUser(n.key))

	u := users.User{Name: n.key}
	u.Iterations = int32(n.get("iterations").number(scram.LeastIterations, scram.MostIterations))
	for _, item := range n.get("mechanisms").items() {
		u.Mechanisms = append(u.Mechanisms, item.oneOf(scram.SHA256.String(), scram.SHA512.String()))
	}
	slices.Sort(u.Mechanisms)
	u.Mechanisms = slices.Compact(u.Mechanisms)

	l.Users[n.key] = User{User: u, Password: l.password(n.get("password"), n.key)}
}

func (l *loader) rule(n node) {
	n.allow("principal", "operations", "resources", "host", "deny", "literal")
	principal := acls.ParsePrincipal(n.get("principal").required().text())
	operations := n.get("operations").required().items()

	for _, resource := range n.get("resources").required().items() {
		e, err := acls.ParseResource(resource.text())
		if !resource.check(err) {
			continue
		}
		if n.get("literal").isTrue() && e.PatternType == acl.Prefixed {
			e.ResourceName += "*"
			e.PatternType = acl.Literal
		}

		e.Principal = principal
		e.PermissionType = acl.Allow
		if n.get("deny").isTrue() {
			e.PermissionType = acl.Deny
		}
		l.addACLs(e, n, operations)
	}
}

// addACLs adds an entry for each operation of a rule. Brokers store entries that can never apply, so exports and Strimzi's
// files have some. Those that acls.Check accepts are only worth a warning.
func (l *loader) addACLs(e acl.Entry, rule node, operations []node) {
	host := rule.get("host")
	e.Host = cmp.Or(host.text(), "*")

	isComplete := e.ResourceName != "" && e.Principal != "User:" // otherwise the missing key is reported
	if isComplete && !rule.check(acls.Check(e)) {
		return
	}
	if err := acls.CheckHost(e.Host); err != nil {
		host.warn("this ACL never applies: %v", err)
	}

	valid := append(acls.NamesOf(auth.OperationsOf(auth.ResourceType(e.ResourceType))), auth.All.String())
	for _, operation := range operations {
		for written := range strings.SplitSeq(operation.text(), ",") {
			var err error
			name := operationName(written)
			e.Operation, err = acls.ParseOperation(name)
			if operation.check(err) && !slices.Contains(valid, name) {
				operation.warn("this ACL never applies: %s has no operation %s", acls.ResourceText(e), name)
			}
			l.ACLs = append(l.ACLs, e)
		}
	}
}

// operationName translates spellings such as DescribeConfigs and DESCRIBE_CONFIGS.
func operationName(written string) string {
	letters := strings.NewReplacer("-", "", "_", "", " ", "")
	for _, name := range acls.OperationNames() {
		if strings.EqualFold(letters.Replace(name), letters.Replace(written)) {
			return name
		}
	}
	return written
}

func entityTypes() []string { return []string{"user", "client-id", "ip"} }

func (l *loader) quota(n node) {
	names := client.Map(quotas.Limits(), func(limit quotas.Limit) string { return limit.Name })
	n.allow(append(entityTypes(), names...)...)

	var entity kadm.ClientQuotaEntity
	for _, kind := range entityTypes() {
		if name := n.get(kind); name.text() == quotas.Default {
			entity = append(entity, kadm.ClientQuotaEntityComponent{Type: kind})
		} else if name.isPresent() {
			entity = append(entity, kadm.ClientQuotaEntityComponent{Type: kind, Name: new(name.text())})
		}
	}
	if len(entity) == 0 {
		n.fail("a quota needs the key user, client-id or ip")
		return
	}

	n.check(cmp.Or(quotas.CheckEntity(entity), quotas.CheckNames(entity)))
	l.addQuota(n, entity, names)
}

// addQuota reads the limits of an entity. names are their keys in the file, in the order of quotas.Limits.
func (l *loader) addQuota(n node, entity kadm.ClientQuotaEntity, names []string) {
	q := reconcile.Quota{Entity: entity, Limits: map[string]float64{}}
	for i, limit := range quotas.Limits()[:len(names)] {
		value := n.get(names[i])
		if !value.isPresent() {
			continue
		}

		number, err := limit.Parse(plainNumber(value.text()))
		if value.check(err) && (number <= 0 || math.IsNaN(number) || math.IsInf(number, 0)) {
			value.fail("%s must be above 0; leave it out for no limit", value.key)
		}
		q.Limits[limit.Key] = number
	}

	l.declare(Quotas, reconcile.EntityKey(entity), n)
	l.Quotas[reconcile.EntityKey(entity)] = q
}
