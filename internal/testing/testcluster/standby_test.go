package testcluster_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/security/team"
)

func TestTheStepsOfAFailoverNeedAlterOnTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := startTeamCluster(t, team.Limits{}, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"super.users=User:admin;User:ANONYMOUS").as("payments")
		target := `[{"topic":"` + teamTopic + `"}]`

		for _, query := range []string{`{"inspect":` + target + `}`, `{"truncate":` + target + `}`, `{"incarnation":"x"}`} {
			q := kmsg.NewPtrAlterPartitionAssignmentsRequest()
			q.UnknownTags.Set(tagged.Standby, []byte(query))

			a, err := q.RequestWith(t.Context(), cl)
			if err == nil {
				err = kerr.ErrorForCode(a.ErrorCode)
			}
			if !errors.Is(err, kerr.ClusterAuthorizationFailed) {
				t.Errorf("%s: got %v", query, err)
			}
		}
	})
}
