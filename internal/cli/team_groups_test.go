package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/testing/issuer"
)

// withToken returns a session that logs in with an OAuth token.
func (s session) withToken(token string) session {
	file := filepath.Join(s.t.TempDir(), "token")
	if err := os.WriteFile(file, []byte(token), 0o600); err != nil {
		s.t.Fatal(err)
	}

	s.flags = strings.Fields("-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=OAUTHBEARER " +
		"-X sasl.oauthbearer.token=file:" + file)
	return s
}

func TestTheACLsOfAGroupApplyToItsMembersAndAreExplained(t *testing.T) {
	t.Parallel()
	tokens := issuer.New(t)
	admin := operator(t, "PLAIN,OAUTHBEARER", append(tokens.Config(), "super.users=User:admin;Group:root")...)
	root := admin.withToken(tokens.Token("eve", "root"))
	root.expect(0, "", "topic create orders")
	root.expect(0, `\Aadded: Group:dev may write topic:orders\n\z`, "acl grant Group:dev write topic:orders")
	root.expect(0, "", "acl grant Group:interns all topic:orders --deny")

	admin.withToken(tokens.Token("ann", "dev")).expect(0, "", "produce orders")
	admin.withToken(tokens.Token("ann", "dev", "interns")).expect(app.ExitFailed, "AUTHORIZ|authoriz", "produce orders")
	admin.withToken(tokens.Token("dev")).expect(app.ExitFailed, "AUTHORIZ|authoriz", "produce orders")

	const explain = "acl explain ann write topic:orders"
	root.expect(0, "^no: .*; the answer is yes for members of Group:dev.* Group:root\n", explain)
	root.expect(0, "^yes: User:ann is in group dev, and an ACL says: Group:dev may write", explain+" --group dev")
	root.expect(0, `"group": ?"interns"`, explain+" --group dev --group Group:interns -o json")
	root.expect(0, "^yes: User:eve is in group root, and Group:root is in super", "acl explain eve read topic:orders")
}

func TestGroupsMeanNothingUntilTheBrokersNameTheirClaim(t *testing.T) {
	t.Parallel()
	tokens := issuer.New(t)
	admin := operator(t, "PLAIN,OAUTHBEARER", append(tokens.Config(), "klamm.sasl.oauthbearer.groups.claim.name=")...)

	admin.expect(0, "warning: nobody belongs to a group", "acl grant Group:dev all topic:orders")
	admin.expect(0, "warning: nobody belongs to a group", "team create pay --no-login --group dev")
	admin.withToken(tokens.Token("ann", "dev")).expect(app.ExitFailed, "AUTHORIZ|authoriz", "topic create orders")
}

func TestTheMembersOfAGroupActAsTheirTeam(t *testing.T) {
	t.Parallel()
	tokens := issuer.New(t)
	admin := operator(t, "PLAIN,OAUTHBEARER", tokens.Config()...)
	ann, bob := admin.withToken(tokens.Token("ann", "dev", "all")), admin.withToken(tokens.Token("bob", "CN=ops,O=x"))

	const create = "team create pay --no-login --partitions 2 --group dev"
	admin.expect(0, "added the members of group dev to team pay", create)
	admin.expect(app.ExitFailed, "exists already", create)
	admin.expect(0, "", "acl revoke Group:dev all txn:pay.*")
	admin.expect(0, "finished creating", create)

	ann.expect(0, "", "topic create pay.orders -p 1")
	ann.expect(app.ExitFailed, "limit of 2 partitions", "topic create pay.more -p 2")
	ann.expect(0, "The members of group dev belong", "team describe pay")
	bob.expect(app.ExitFailed, "AUTHORIZ|authoriz", "team describe pay")

	// Bob may not write to the target, so he uses the right of the group that owns the delay topic.
	ann.expect(0, "", "topic create pay.later -p 1 -c klamm.delay.target=pay.orders")
	ann.expect(app.ExitFailed, "one of its groups", "topic alter pay.later --set klamm.delay.owner=Group:root")
	admin.expect(0, "", "acl grant bob write topic:pay.later")
	bob.expect(0, "", "produce pay.later -H x-delay=60000")
	admin.expect(0, "removed the members of group dev", "team alter pay --remove-group dev")
	bob.expect(app.ExitFailed, "AUTHORIZ|authoriz", "produce pay.later -H x-delay=60000")
	ann.expect(app.ExitFailed, "AUTHORIZ|authoriz", "produce pay.orders")

	admin.expect(0, "added the members", "team alter pay --group CN=ops,O=x")
	bob.expect(0, "", "produce pay.orders")

	admin.expect(0, "10 ACLs", "team delete pay -y")
	admin.expect(0, `\AUser:bob[^\n]*\n\z`, "acl list -o name")
}
