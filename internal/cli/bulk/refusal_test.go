package bulk

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/security/acl"
)

func TestACommandThatMayNotReadNamesTheRight(t *testing.T) {
	t.Parallel()
	b := newBroker(t, "authorizer.class.name="+acl.StandardAuthorizer, "allow.everyone.if.no.acl.found=true")
	withConsume := func(a *app.App) []*cobra.Command { return append(build(a), recordcmd.Consume(a)) }

	// Once a topic has an ACL, only what that allows is left.
	for topic, user := range map[string]string{"visible": "User:*", "hidden": "User:other"} {
		b.create(t, topic, 1, nil)
		b.put(t, topic, "a=1")

		describe := kadm.NewACLs().Topics(topic).Allow(user).AllowHosts("*").Operations(kadm.OpDescribe)
		_, err := b.adm.CreateACLs(t.Context(), describe.ResourcePatternType(kadm.ACLPatternLiteral))
		must(t, err)

		for _, line := range []string{
			"consume T -o start:end", "consume T -o start -n 1 --group g", "topic grep T a", "topic sample T", "topic export T",
		} {
			r := apptest.Run(t, withConsume, b.addr, "", strings.Fields(strings.Replace(line, "T", topic, 1))...)
			isExplained := strings.Contains(r.Err, "you may not read topic "+topic)
			if !isExplained || !strings.Contains(r.Err, "ask for the right to read it") {
				t.Errorf("%s on topic %s: exit %d: %s", line, topic, r.Exit, r.Err)
			}
		}
	}
}
