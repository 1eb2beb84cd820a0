package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/app"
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
