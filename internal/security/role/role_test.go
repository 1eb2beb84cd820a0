package role

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
)

var updatePages = flag.Bool("update.pages", false, "write the table of roles into the manual")

// granted returns what brokers allow a user with a role.
func granted(t *testing.T, r Role, targets ...string) func(auth.Operation, auth.ResourceType, string) bool {
	t.Helper()

	entries, err := r.Entries("User:ann", targets...)
	if err != nil {
		t.Fatal(err)
	}
	return func(op auth.Operation, resource auth.ResourceType, name string) bool {
		action := acl.Action{Subject: auth.ParseSubject("User:ann"), Operation: op, Resource: resource, Name: name}
		return acl.Explain(acl.Pointers(entries), acl.Options{}, action).Allowed
	}
}

// widest returns the targets that give a role as much as possible.
func widest(r Role, pattern string) (targets []string) {
	for _, target := range r.Targets {
		targets = append(targets, target.Kind+":"+pattern)
	}
	return targets
}

func TestOnlyConnectAndTheMirrorReadThePasswordsOfConnectors(t *testing.T) {
	for _, r := range All() {
		for _, pattern := range []string{"*", "c*", "connect-*"} {
			may := granted(t, r, widest(r, pattern)...)
			for _, topic := range []string{"connect-configs", "connect-configs-klamm-java"} {
				if got := may(auth.Read, auth.Topic, topic); got != (r.Name == Connect || r.Name == Mirror) {
					t.Errorf("%s with %s may read %s: %t", r.Name, pattern, topic, got)
				}
			}
		}
	}
}

func TestOnlyItsServiceAndTheMirrorChangeAStateTopic(t *testing.T) {
	owners := map[string]string{
		"_schemas": Registry, "connect-configs": Connect, "connect-offsets": Connect, "connect-status": Connect,
		"_klamm-frontiers": Connect, "_klamm-sql-default_commands": SQL, "_klamm_mirrors": Mirror,
	}

	for _, r := range All() {
		may := granted(t, r, widest(r, "*")...)
		for topic, owner := range owners {
			isOwner := r.Name == owner || r.Name == Mirror
			if may(auth.Write, auth.Topic, topic) != isOwner || may(auth.Delete, auth.Topic, topic) && !isOwner {
				t.Errorf("%s has the wrong rights on %s", r.Name, topic)
			}
		}
	}
}

func TestNoRoleButTheMirrorDeletesWhatAllJobsShare(t *testing.T) {
	for _, r := range All() {
		may := granted(t, r, widest(r, "*")...)
		for _, topic := range []string{"__consumer_offsets", "__transaction_state", "__share_group_state", "_klamm_losses"} {
			if may(auth.Delete, auth.Topic, topic) && r.Name != Mirror {
				t.Errorf("%s may delete %s", r.Name, topic)
			}
		}
	}
}

func TestOnlyTheMirrorAltersTheCluster(t *testing.T) {
	for _, r := range All() {
		may := granted(t, r, widest(r, "*")...)
		for _, op := range []auth.Operation{auth.Alter, auth.AlterConfigs} {
			if may(op, auth.Cluster, auth.ClusterName) != (r.Name == Mirror) {
				t.Errorf("%s has the wrong right to %s the cluster", r.Name, op)
			}
		}
	}
}

func TestTargetsGiveTheirRightsAndNoOthers(t *testing.T) {
	for _, c := range []struct{ role, targets, want string }{
		{Producer, "topic:a", "write topic a"},
		{Producer, "queue:a txn:a", "write topic a, write topic a.later, write txn a"},
		{Consumer, "topic:a* group:a", "read topic a, read topic a.later, read group a"},
		{Worker, "queue:a", "read topic a, read group a, write topic dlq.a"},
		{Worker, "topic:a", "read topic a, read group a, write topic dlq.a"},
	} {
		r, _ := Named(c.role)
		may := granted(t, r, strings.Fields(c.targets)...)

		var got []string
		for _, op := range []auth.Operation{auth.Read, auth.Write, auth.Create, auth.Delete, auth.Alter, auth.AlterConfigs} {
			for _, resource := range slices.Concat(topics("a", "a.later", "dlq.a", "b"), groups("a", "b"), transactions("a", "b")) {
				if may(op, resource.Type, resource.Name) {
					got = append(got, fmt.Sprint(op, " ", resource.Type, " ", resource.Name))
				}
			}
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s with %s may: %q", c.role, c.targets, got)
		}
	}
}

func TestMistakenTargetsAreRefused(t *testing.T) {
	for _, c := range []struct{ role, targets, want string }{
		{Consumer, "", "needs resources, such as topic:orders"},
		{Consumer, "orders", `does not apply to "orders"`},
		{Consumer, "topic:", `does not apply to "topic:"`},
		{Producer, "group:billing", `does not apply to "group:billing"`},
		{Observer, "topic:orders", "applies to the whole cluster"},
		{Consumer, "topic:connect-configs", "may not read"},
		{Worker, "queue:connect-configs-klamm-java", "may not read"},
		{Producer, "topic:_klamm-sql-default_*", "may not write"},
	} {
		r, _ := Named(c.role)
		if _, err := r.Entries("User:ann", strings.Fields(c.targets)...); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s with %q: %v", c.role, c.targets, err)
		}
	}
}

// go test ./internal/security/role -update.pages writes it.
func TestTheManualHasTheTable(t *testing.T) {
	const path, head = "../../../docs/reference/permissions.md", "| role | rights |\n|---|---|\n"

	table := head
	for _, r := range All() {
		grants := slices.Clone(r.Grants)
		for _, target := range r.Targets {
			for _, g := range target.Grants("NAME") {
				grants = append(grants, g.to("`"+target.Kind+":NAME`"))
			}
		}

		var rights []string
		for _, g := range grants {
			rights = append(rights, describe(g, r.Targets != nil))
		}
		table += fmt.Sprintf("| `%s` %s | %s |\n", r.Name, r.Doc, strings.Join(rights, "; "))
	}

	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(page), head)
	_, after, _ := strings.Cut(rest, "\n\n")
	want := before + table + "\n" + after

	if *updatePages {
		err = os.WriteFile(path, []byte(want), 0o644)
	} else if string(page) != want {
		t.Errorf("the manual lacks this table:\n%s", table)
	}
	if err != nil {
		t.Fatal(err)
	}

	for _, state := range stateTopics() {
		if !strings.Contains(want, "`"+state.name+"`") {
			t.Errorf("the manual does not say that %s is reserved", state.name)
		}
	}
}

func describe(g Grant, isTarget bool) string {
	quote := func(all any) string {
		return "`" + strings.Join(strings.Fields(strings.Trim(fmt.Sprint(all), "[]")), "`, `") + "`"
	}
	text := quote(g.Operations) + " on " + quote(g.Resources)

	switch {
	case isTarget:
		return "for " + g.Why + ", " + text
	case g.Why != "":
		return text + ", to " + g.Why
	}
	return text
}
