package cli

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/security/acl"
)

func TestTheACLsOfAUserGoWithIt(t *testing.T) {
	t.Parallel()
	c := startDeclaredCluster(t)
	password := " --password file:" + filepath.Join(c.secrets, "ann", "password")
	for _, user := range []string{"ann", "bob", "eve"} {
		c.run("user add " + user + password)
		c.run("acl grant " + user + " read topic:orders")
		c.run("acl grant " + user + " read topic:salaries --deny")
	}
	c.run("acl grant ann alter cluster")
	c.apply(0, "teams: {shop: {password: '[hidden]'}}", "")

	c.as("ann", "s3cret").expect(app.ExitUsage, "", "user delete ann -y", "log in as another user")
	c.expect(app.ExitUsage, "", "user delete shop -y", "klamm team delete shop")

	c.run("user delete ann --dry-run", "would delete user ann and 3 ACLs")
	c.run("user delete ann -y", "deleted user ann and 3 ACLs")
	c.run("user delete bob --keep-acls -y")
	c.apply(0, "users: {}", "--prune --prefix eve -y", "its password and 2 ACLs")

	left := c.run("acl list", "User:bob", "User:shop")
	if strings.Contains(left, "User:ann") || strings.Contains(left, "User:eve") {
		t.Errorf("a deleted user has left ACLs:\n%s", left)
	}
}

func TestTheQuotasOfAUserGoWithIt(t *testing.T) {
	t.Parallel()
	c := startDeclaredCluster(t)
	password := " --password file:" + filepath.Join(c.secrets, "ann", "password")
	c.run("quota set --client-id app --produce 1MB")
	c.run("quota set --user-default --produce 1MB")
	others := c.run("quota list")

	for _, user := range []string{"ann", "bob", "eve", "ops"} {
		c.run("user add " + user + password)
	}
	c.run("quota set --user ann --produce 1MB --consume 1MB")
	c.run("quota set --user ann --client-id app --produce 1MB")
	c.run("user delete ann --dry-run", "would delete user ann and 2 quotas")
	c.run("user delete ann -y")

	c.run("quota set --user eve --produce 1MB")
	c.apply(0, "users: {}", "--prune --prefix eve -y", "its password and 1 quota")
	if left := c.run("quota list"); left != others {
		t.Errorf("got\n%s\nwant\n%s", left, others)
	}

	// The right to delete users is enough to shut one out.
	c.run("acl grant ops alter cluster")
	c.as("ops", "s3cret").run("user delete bob -y", "any quotas of user bob stay", "deleted user bob")
}

// startOpenCluster starts a broker without services, which Kafka's tools can reach too.
func startOpenCluster(t *testing.T, settings ...string) declaredCluster {
	env := map[string]string{"HOME": t.TempDir(), "KLAMM_BROKERS": apptest.Broker(t, settings...)}
	return declaredCluster{t: t, env: func(name string) string { return env[name] }}
}

func TestAStraySpaceCreatesNothing(t *testing.T) {
	t.Parallel()
	c := startDeclaredCluster(t)
	c.run("topic create orders")
	c.expect(app.ExitOK, "a\n", "produce orders")

	run := func(exit int, says string, args ...string) {
		t.Helper()

		var out strings.Builder
		a := app.New(strings.NewReader(`"string"`), &out, &out)
		a.Env = c.env
		got := Run(t.Context(), a, slices.Concat([]string{"klamm"}, args, c.flags))
		if got != exit || !strings.Contains(out.String(), says) {
			t.Errorf("%q: exit code %d, want %d and %q:\n%s", args, got, exit, says, out.String())
		}
	}

	seek := []string{"group", "seek", "billing ", "--topic", "orders", "--to", "start", "--apply"}
	consume := []string{"consume", "orders", "-g", "billing ", "-n", "1"}
	for _, args := range [][]string{
		seek,
		consume,
		{"consume", "orders", "--share", " packing", "-n", "1"},
		{"share", "seek", "packing ", "--topic", "orders", "--to", "start", "--apply"},
		{"schema", "create", "orders-value ", "-"},
		{"schema", "check", "orders-value ", "-"},
	} {
		run(app.ExitUsage, "remove the space", args...)
	}
	run(app.ExitFailed, "contains ' '", "queue", "create", "emails ")

	// Kafka's tools create such a group, and then Klamm's commands can use it.
	c = startOpenCluster(t)
	c.run("topic create orders")
	c.expect(app.ExitOK, "a\n", "produce orders")
	run(app.ExitOK, "", "kafka-consumer-groups", "--group", "billing ", "--topic", "orders",
		"--reset-offsets", "--to-earliest", "--execute")
	run(app.ExitOK, "", seek...)
	run(app.ExitOK, "", consume...)
	run(app.ExitOK, "", "group", "delete", "billing ", "-y")
}

func TestAnACLThatNoTopicMatchesCanBeRevoked(t *testing.T) {
	t.Parallel()
	c := startOpenCluster(t, "authorizer.class.name="+acl.StandardAuthorizer, "super.users=User:ANONYMOUS")

	c.run("kafka-acls --add --deny-principal User:eve --operation Read --topic *.secret --topic a,b --topic logs*")
	c.run("acl revoke eve read topic:*.secret topic:a,b topic:logs* --deny --literal")
	if left := c.run("acl list"); strings.Contains(left, "User:eve") {
		t.Errorf("left:\n%s", left)
	}
}

func TestANameThatWasMeantToBeAnotherIsRefused(t *testing.T) {
	t.Parallel()
	c := startDeclaredCluster(t)
	before := c.run("cluster export")

	for _, args := range [][]string{
		{"user", "add", "dave ", "--dry-run"},
		{"user", "add", "User:dave", "--dry-run"},
		{"acl", "grant", "dave ", "read", "topic:orders", "--deny"},
		{"acl", "grant", "User: dave", "read", "topic:orders"},
		{"acl", "grant", "dave", "read", "topic: orders"},
		{"acl", "grant", "dave", "read", "topic:*.secret", "--deny"},
		{"acl", "grant", "dave", "read", "topic:a,b", "--deny"},
		{"acl", "grant", "dave", "read", "topic:a*b*"},
		{"acl", "grant", "dave", "read", "group:billing "},
		{"quota", "set", "--user", "User:dave", "--produce", "1MB"},
		{"quota", "set", "--user", " dave", "--produce", "1MB"},
		{"quota", "set", "--client-id", "shop ", "--produce", "1MB"},
		{"team", "create", "shop ", "--no-login"},
		{"token", "create", "--owner", "dave "},
		{"token", "create", "--renewer", "User:dave"},
	} {
		var out strings.Builder
		a := app.New(strings.NewReader(""), &out, &out)
		a.Env = c.env
		if exit := Run(t.Context(), a, append(append([]string{"klamm"}, args...), c.flags...)); exit != app.ExitUsage {
			t.Errorf("%q: exit code %d:\n%s", args, exit, out.String())
		}
	}

	for file, reason := range map[string]string{
		`users: {"dave ": }`: "remove the space",
		`acls: [{principal: "dave ", operations: read, resources: "topic:a"}]`:                    "remove the space",
		`acls: [{principal: dave, operations: read, resources: "topic: a"}]`:                      "remove the space",
		`acls: [{principal: dave, operations: read, resources: "topic:a", deny: true, host: pc}]`: "would never apply",
		`quotas: [{user: "User:dave", produce: 1MB}]`:                                             "write dave",
	} {
		c.apply(app.ExitFailed, file, "", reason)
	}

	if after := c.run("cluster export"); after != before {
		t.Errorf("got\n%s\nwant\n%s", after, before)
	}
}
