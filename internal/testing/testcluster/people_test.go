package testcluster_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/klamm/klamm/internal/client/teams"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/team"
	"github.com/klamm/klamm/internal/testing/issuer"
)

// startGroupCluster returns a cluster in which the members of the group dev belong to the team.
func startGroupCluster(t *testing.T, limits team.Limits) (*teamCluster, *issuer.Issuer) {
	tokens := issuer.New(t)
	c := startTeamCluster(t, limits, append(tokens.Config(),
		"sasl.enabled.mechanisms=PLAIN,OAUTHBEARER",
		"connections.max.reauth.ms=20000",
		"delegation.token.secret.key=secret",
		"authorizer.class.name="+acl.StandardAuthorizer,
		"super.users=User:admin;User:ANONYMOUS")...)

	if err := teams.SetGroups(t.Context(), c.admin, "payments", nil, []string{"dev"}); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second)
	return c, tokens
}

func bearer(token string) kgo.Opt { return kgo.SASL(oauth.Auth{Token: token}.AsMechanism()) }

func TestAnOpenFetchSessionLosesTheGroupThatItsNextTokenLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, tokens := startGroupCluster(t, team.Limits{})

		var token atomic.Value
		token.Store(tokens.Token("ann", "dev"))
		current := func(context.Context) (oauth.Auth, error) { return oauth.Auth{Token: token.Load().(string)}, nil }
		ann := c.with(kgo.SASL(oauth.Oauth(current)), kgo.ConsumeTopics(teamTopic))

		if err := write(t.Context(), ann, 0, 1); err != nil {
			t.Fatal(err)
		}
		if fetches := ann.PollFetches(t.Context()); fetches.NumRecords() != 1 {
			t.Fatal(fetches.Err())
		}

		token.Store(tokens.Token("ann"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := ann.PollFetches(ctx).Err(); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("without the group, a fetch ends with %v", err)
		}
	})
}

func TestTheMembersOfAGroupShareTheRateOfTheirTeam(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, tokens := startGroupCluster(t, team.Limits{Produce: teamRate})

		var members traffic
		for n, user := range []string{"ann", "bob", "eve"} {
			cl := c.with(bearer(tokens.Token(user, "dev")))
			members[n] = func(context.Context) int {
				if err := write(t.Context(), cl, int32(n), teamRecord); err != nil {
					t.Error(err)
				}
				return teamRecord
			}
		}

		_, total := members.run(func(int, time.Duration) float64 { return teamRate }, 30*time.Second)
		if total < 0.85*teamRate || total > 1.15*teamRate {
			t.Errorf("the members produce %.0f bytes a second, want %d", total, teamRate)
		}
	})
}

func TestADelegationTokenDoesNotEscapeWhatIsDeniedToAGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, tokens := startGroupCluster(t, team.Limits{})
		ann := kadm.NewClient(c.with(bearer(tokens.Token("ann", "dev"))))

		// The controller is another node, which does not learn the groups.
		if _, err := ann.CreateTopic(t.Context(), 1, 1, nil, "payments.refunds"); err != nil {
			t.Fatal(err)
		}
		earlier, err := ann.CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{})
		if err != nil {
			t.Fatal(err)
		}

		denial := kadm.NewACLs().Deny("Group:dev").Topics("salaries").Operations(kadm.OpRead)
		create(t, t.Context(), c.admin.Admin, denial.ResourcePatternType(kadm.ACLPatternLiteral))
		time.Sleep(time.Second)

		_, created := ann.CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{})
		_, renewed := ann.RenewDelegationToken(t.Context(), earlier.HMAC, time.Hour)
		for _, err := range []error{created, renewed} {
			if !errors.Is(err, kerr.DelegationTokenAuthorizationFailed) {
				t.Errorf("after the denial: %v", err)
			}
		}
	})
}
