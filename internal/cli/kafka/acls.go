package kafka

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
)

// aclsTool shows and changes access control lists.
func aclsTool() tool {
	return tool{
		name: "kafka-acls", short: "Show and change who may do what, like kafka-acls.sh", about: "This tool helps to manage acls on kafka.",
		prefix: "Error while executing ACL command: ", stdout: true, onParse: true,
		example: `  klamm kafka-acls --bootstrap-server localhost:9092 --add --allow-principal User:alice --operation Read --topic orders --group billing
  klamm kafka-acls --bootstrap-server localhost:9092 --list --topic orders`,
		options: func(f *pflag.FlagSet) {
			f.String("bootstrap-controller", "", "The `controllers` to connect to, host:port[,host:port].")
			clientConfig(f)
			f.Bool("add", false, "Add ACLs.")
			f.Bool("remove", false, "Remove ACLs.")
			f.Bool("list", false, "List ACLs, of all resources if none is named.")
			f.StringArray("topic", nil, "A `topic`; * for all (repeatable).")
			f.StringArray("group", nil, "A consumer `group`; * for all (repeatable).")
			f.Bool("cluster", false, "The cluster.")
			f.StringArray("transactional-id", nil, "A transactional `id`; * for all (repeatable).")
			f.StringArray("delegation-token", nil, "A delegation `token`; * for all (repeatable).")
			f.StringArray("user-principal", nil, "A `principal` as the resource, for CreateTokens and DescribeTokens (repeatable).")
			f.String("resource-pattern-type", "LITERAL", "The `type` of the resources' names: literal or prefixed, and to list or remove also any or match.")
			f.StringArray("operation", nil, "An `operation` that is allowed or denied, such as Read; default All (repeatable).")
			f.StringArray("allow-principal", nil, "A `principal` to allow, such as User:alice (repeatable).")
			f.StringArray("deny-principal", nil, "A `principal` to deny (repeatable).")
			f.StringArray("allow-host", nil, "The `address` from which the allowed principals have access; default * (repeatable).")
			f.StringArray("deny-host", nil, "The `address` from which the denied principals have none; default * (repeatable).")
			f.StringArray("principal", nil, "list: only ACLs of this `principal` (repeatable).")
			f.Bool("producer", false, "Everything that a producer needs: Write, Describe and Create on the topics.")
			f.Bool("consumer", false, "Everything that a consumer needs: Read and Describe on the topics, and Read on the groups.")
			f.Bool("idempotent", false, "With --producer: also for idempotent producers.")
			f.Bool("force", false, "Ask nothing.")
		},
		run: runACLs,
	}
}

// runACLs is kafka-acls.
func runACLs(r *run) error {
	if err := r.checkACLs(); err != nil {
		return err
	}
	if r.has("bootstrap-controller") {
		_ = r.flags.Set("bootstrap-server", r.text("bootstrap-controller")) // any text will do
	}
	pattern := slices.Index([]string{"", "ANY", "MATCH", "LITERAL", "PREFIXED"}, strings.ToUpper(r.text("resource-pattern-type")))
	if pattern < 1 {
		return usagef("Cannot parse argument '%s' of option resource-pattern-type", r.text("resource-pattern-type"))
	}
	resources := r.resources(int8(pattern))
	if r.has("list") {
		return r.listACLs(resources)
	}
	if r.has("add") && pattern < int(acl.Literal) {
		return usagef("A '--resource-pattern-type' value of '%s' is not valid when adding acls.", strings.ToUpper(r.text("resource-pattern-type")))
	}
	if len(resources) == 0 {
		return usagef("You must provide at least one resource: --topic <topic> or --cluster or --group <group> or --delegation-token <Delegation Token ID>")
	}
	wanted, err := r.wantedACLs(resources)
	if err != nil {
		return err
	}
	if err := r.admin(); err != nil {
		return err
	}
	if r.has("add") {
		return r.addACLs(wanted)
	}
	return r.removeACLs(wanted)
}

// checkACLs checks which options come together.
func (r *run) checkACLs() error {
	switch n := len(r.given("bootstrap-server", "bootstrap-controller")); {
	case n == 2:
		return usagef("Only one of --bootstrap-server or --bootstrap-controller must be specified")
	case n == 0:
		return usagef("One of --bootstrap-server or --bootstrap-controller must be specified")
	case len(r.given("add", "remove", "list")) != 1:
		return usagef("Command must include exactly one action: --list, --add, --remove. ")
	}
	if err := r.not("list", "producer", "consumer", "allow-host", "allow-principal", "deny-host", "deny-principal"); err != nil {
		return err
	}
	for _, role := range []string{"producer", "consumer"} {
		if err := r.not(role, "operation", "deny-principal", "deny-host"); err != nil {
			return err
		}
	}
	switch {
	case r.has("principal") && !r.has("list"):
		return usagef("The --principal option is only available if --list is set")
	case r.has("producer") && !r.has("topic"):
		return usagef("With --producer you must specify a --topic")
	case r.has("idempotent") && !r.has("producer"):
		return usagef("The --idempotent option is only available if --producer is set")
	case r.has("consumer") && (!r.has("topic") || !r.has("group") || !r.has("producer") && r.hasAny("cluster", "transactional-id")):
		return usagef("With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id option should be specified.")
	}
	return nil
}

// resources returns the resources that the options name, as entries without a principal.
func (r *run) resources(pattern int8) (all []acl.Entry) {
	if pattern == acl.Literal && r.hasAny("cluster", "idempotent") {
		all = append(all, acl.Entry{ResourceType: int8(auth.Cluster), ResourceName: auth.ClusterName, PatternType: pattern})
	}
	for _, o := range []struct {
		name string
		kind auth.ResourceType
	}{{"topic", auth.Topic}, {"group", auth.Group}, {"transactional-id", auth.TransactionalID}, {"delegation-token", auth.DelegationToken}, {"user-principal", auth.UserResource}} {
		for _, name := range r.all(o.name) {
			all = append(all, acl.Entry{ResourceType: int8(o.kind), ResourceName: strings.TrimSpace(name), PatternType: pattern})
		}
	}
	slices.SortStableFunc(all, acl.Compare)
	return slices.Compact(all)
}

// resourceACLs are entries for one resource.
type resourceACLs struct {
	resource acl.Entry
	entries  []acl.Entry
}

// String returns the resource as Java prints it.
func (a resourceACLs) String() string {
	return fmt.Sprintf("ResourcePattern(resourceType=%s, name=%s, patternType=%s)", kmsg.ACLResourceType(a.resource.ResourceType), a.resource.ResourceName, kmsg.ACLResourcePatternType(a.resource.PatternType))
}

// text returns the entries as Java prints them, one in a line.
func (a resourceACLs) text() string {
	lines := client.Map(a.entries, func(e acl.Entry) string { return "\t" + entryText(e) })
	return strings.Join(lines, "\n")
}

func entryText(e acl.Entry) string {
	op := kmsg.ACLOperation(e.Operation).String()
	if e.Operation == int8(auth.TwoPhaseCommit) {
		op = "TWO_PHASE_COMMIT"
	}
	return fmt.Sprintf("(principal=%s, host=%s, operation=%s, permissionType=%s)", e.Principal, e.Host, op, kmsg.ACLPermissionType(e.PermissionType))
}

// wantedACLs returns the entries that the options describe, by resource.
func (r *run) wantedACLs(resources []acl.Entry) (all []resourceACLs, err error) {
	var given []auth.Operation
	for _, name := range r.all("operation") {
		op := auth.UnknownOperation
		for i := auth.All; i <= auth.TwoPhaseCommit; i++ {
			if strings.EqualFold(strings.ReplaceAll(i.String(), "-", ""), strings.TrimSpace(name)) {
				op = i
			}
		}
		given = append(given, op)
	}
	if len(given) == 0 {
		given = []auth.Operation{auth.All}
	}
	for _, on := range resources {
		ops := given
		if r.hasAny("producer", "consumer") {
			ops = r.rolesNeed(auth.ResourceType(on.ResourceType))
			if ops == nil {
				continue
			}
		}
		valid := append(slices.Clone(auth.OperationsOf(auth.ResourceType(on.ResourceType))), auth.All)
		for _, op := range ops {
			if !slices.Contains(valid, op) {
				names := client.Map(valid, func(v auth.Operation) string { return kmsg.ACLOperation(v).String() })
				return nil, usagef("ResourceType %s only supports operations [%s]", kmsg.ACLResourceType(on.ResourceType), strings.Join(names, ", "))
			}
		}
		w := resourceACLs{resource: on}
		for _, side := range []struct {
			name       string
			permission int8
		}{{"allow", acl.Allow}, {"deny", acl.Deny}} {
			hosts := r.all(side.name + "-host")
			if len(hosts) == 0 {
				hosts = []string{"*"}
			}
			for _, who := range r.all(side.name + "-principal") {
				if who = strings.TrimSpace(who); !strings.Contains(who, ":") {
					return nil, saysf("expected a string in format principalType:principalName but got %s", who)
				}
				for _, op := range ops {
					for _, host := range hosts {
						e := on
						e.Principal, e.Host, e.Operation, e.PermissionType = who, strings.TrimSpace(host), int8(op), side.permission
						w.entries = append(w.entries, e)
					}
				}
			}
		}
		slices.SortStableFunc(w.entries, acl.Compare)
		w.entries = slices.Compact(w.entries)
		if len(w.entries) == 0 && r.has("add") {
			return nil, usagef("You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.")
		}
		all = append(all, w)
	}
	return all, nil
}

// rolesNeed returns the operations that producers and consumers need on a type of resource.
func (r *run) rolesNeed(kind auth.ResourceType) (ops []auth.Operation) {
	if r.has("producer") {
		ops = append(ops, map[auth.ResourceType][]auth.Operation{auth.Topic: {auth.Write, auth.Describe, auth.Create}, auth.TransactionalID: {auth.Write, auth.Describe}}[kind]...)
		if r.has("idempotent") && kind == auth.Cluster {
			ops = append(ops, auth.IdempotentWrite)
		}
	}
	if r.has("consumer") {
		ops = append(ops, map[auth.ResourceType][]auth.Operation{auth.Topic: {auth.Read, auth.Describe}, auth.Group: {auth.Read}}[kind]...)
	}
	return ops
}

// filterOf returns the filter for all entries of a resource.
func filterOf(on acl.Entry) acls.Filter {
	f := acls.Any()
	f.ResourceType, f.ResourceName, f.ResourcePatternType = kmsg.ACLResourceType(on.ResourceType), &on.ResourceName, kmsg.ACLResourcePatternType(on.PatternType)
	return f
}

func (r *run) addACLs(wanted []resourceACLs) error {
	for _, w := range wanted {
		have, err := acls.Find(r.ctx, r.cl, filterOf(w.resource))
		if err != nil {
			return saysf("%s", caused(err))
		}
		w.entries = slices.DeleteFunc(w.entries, func(e acl.Entry) bool {
			known := slices.Contains(have, e)
			if known {
				r.printf("Acl (pattern=%s, entry=%s) already exists.\n", w, entryText(e))
			}
			return known
		})
		if len(w.entries) == 0 {
			continue
		}
		r.printf("Adding ACLs for resource `%s`: \n %s\n\n", w, w.text())
		if err := cmp.Or(acls.CreateEach(r.ctx, r.cl, w.entries)...); err != nil {
			return saysf("%s", caused(err))
		}
	}
	return nil
}

func (r *run) removeACLs(wanted []resourceACLs) error {
	answers := text.NewLines(r.app.In, text.MaxSecret)
	for _, w := range wanted {
		if !r.has("force") {
			if len(w.entries) == 0 {
				r.printf("Are you sure you want to delete all ACLs for resource filter `%s`? (y/n)\n", w)
			} else {
				r.printf("Are you sure you want to remove ACLs: \n %s\n from resource filter `%s`? (y/n)\n", w.text(), w)
			}
			_ = r.out.Flush()
			if answer, _ := answers.Next(); !strings.EqualFold(string(answer), "y") {
				continue
			}
		}
		filters := []acls.Filter{filterOf(w.resource)}
		if len(w.entries) > 0 {
			filters = nil
		}
		for _, e := range w.entries {
			filters = append(filters, acls.Exactly(e))
		}
		if err := acls.Delete(r.ctx, r.cl, filters...); err != nil {
			return saysf("%s", caused(err))
		}
	}
	return nil
}

func (r *run) listACLs(resources []acl.Entry) error {
	if err := r.admin(); err != nil {
		return err
	}
	filters := []acls.Filter{acls.Any()}
	if len(resources) > 0 {
		filters = nil
	}
	for _, on := range resources {
		filters = append(filters, filterOf(on))
	}
	var found []acl.Entry
	for _, f := range filters {
		more, err := acls.Find(r.ctx, r.cl, f)
		if err != nil {
			return saysf("%s", caused(err))
		}
		found = append(found, more...)
	}
	slices.SortStableFunc(found, acl.Compare)
	found = slices.Compact(found)
	if !r.has("principal") {
		r.printACLs(found)
		return nil
	}
	for _, who := range r.all("principal") {
		r.printf("ACLs for principal `%s`\n", who)
		r.printACLs(slices.DeleteFunc(slices.Clone(found), func(e acl.Entry) bool { return e.Principal != strings.TrimSpace(who) }))
	}
	return nil
}

// printACLs prints sorted entries by resource.
func (r *run) printACLs(found []acl.Entry) {
	for len(found) > 0 {
		w := resourceACLs{resource: found[0]}
		n := 0
		for n < len(found) && found[n].ResourceType == found[0].ResourceType && found[n].ResourceName == found[0].ResourceName && found[n].PatternType == found[0].PatternType {
			n++
		}
		w.entries, found = found[:n], found[n:]
		r.printf("Current ACLs for resource `%s`:\n%s\n\n", w, w.text())
	}
}
