package console

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// handlerCall is a call of a handler, and a part of its answer or its error.
type handlerCall struct {
	handle            func(*request) (any, error)
	query, body, want string
}

// checkCalls makes the calls in order.
func checkCalls(t *testing.T, cluster *testcluster.Cluster, calls []handlerCall) {
	t.Helper()
	cl := cluster.Client(t)
	for i, call := range calls {
		q := serviceRequest(t, Options{}, call.query, call.body)
		q.client = &client.Client{Client: cl, Admin: kadm.NewClient(cl), Timeout: time.Minute, Now: time.Now}
		answer, err := call.handle(q)
		got, _ := marshal(answer)
		if err != nil {
			got = []byte("error: " + err.Error())
		}
		if !strings.Contains(string(got), call.want) {
			t.Errorf("call %d with %s%s: got %s, want %s", i, call.query, call.body, got, call.want)
		}
	}
}

func TestARevocationRemovesOnlyTheACLThatItNames(t *testing.T) {
	cluster := testcluster.Start(t, 1, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
	const row = `{"principal":"User:bob","permission":"allow","operation":"read","resource":"topic:a*","host":"*"`
	checkCalls(t, cluster, []handlerCall{
		{grantACLs, "", `{"principal":"bob","operations":["read","write"],"resources":["topic:a*","topic:ab"]}`, `"total":4`},
		{listACLs, "resource=topic:ac", "", `"total":2`},
		{revokeACL, "", `{"principal":"User:bob"}`, "error: ACL of User:bob not found"},
		{revokeACL, "", row + `,"literal":true}`, "error: ACL of User:bob not found"},
		{revokeACL, "", row + `}`, "{}"},
		{listACLs, "", "", `"total":3`},
		{explainAccess, "principal=bob&operation=read&resource=topic:ab", "", `"allowed":true`},
		{explainAccess, "principal=bob&operation=read&resource=topic:ac", "", `"allowed":false`},
	})
}

func TestIncompleteUsersACLsAndQuotasAreRefused(t *testing.T) {
	checkCalls(t, testcluster.Start(t, 1), []handlerCall{
		{createUser, "", `{"user":"bob"}`, "needs a name and a password"},
		{changePassword, "", `{"user":"bob","password":"x"}`, "user bob not found"},
		{grantACLs, "", `{"operations":["read"],"resources":["topic:a"]}`, "name a principal"},
		{grantACLs, "", `{"principal":"bob","operations":["write"],"resources":["group:a"]}`, "has no operation write"},
		{explainAccess, "principal=bob&resource=topic:a", "", "ask about one operation"},
		{listACLs, "", "", "this cluster has no ACLs"},
		{setQuota, "", `{"entity":{"user":"bob","client-id":""},"limits":{"produce":"1MB"}}`, "say whose quota it is"},
		{setQuota, "", `{"entity":{"user":null,"ip":null},"limits":{"produce":"1MB"}}`, "an address has quotas of its own"},
		{setQuota, "", `{"entity":{"user":"bob"},"limits":{"request-time":"NaN"}}`, "error:"},
		{clearQuota, "", `{"entity":{"user":"bob"},"keys":["producer_byte_rate"]}`, "not found"},
		{listQuotas, "", "", `{"items":[],"total":0}`},
		{setQuota, "", `{"entity":{"user":"bob"},"limits":{"request-time":"Inf"}}`, "{}"},
		{listQuotas, "", "", `"request_percentage":1.7976931348623157e+308`},
	})
}

func TestNamesThatWouldMatchNobodyAreRefused(t *testing.T) {
	const limits = `,"limits":{"produce":"1MB"}}`
	checkCalls(t, testcluster.Start(t, 1), []handlerCall{
		{createUser, "", `{"user":"bob ","password":"x"}`, "has a space at one end"},
		{createUser, "", `{"user":"   ","password":"x"}`, "is empty"},
		{createUser, "", `{"user":"*","password":"x"}`, "name one user"},
		{createUser, "", `{"user":"User:carol","password":"x"}`, "write carol"},
		{setQuota, "", `{"entity":{"user":"User:dave"}` + limits, "write dave"},
		{setQuota, "", `{"entity":{"user":"*"}` + limits, "name one user"},
		{grantACLs, "", `{"principal":"zoë","operations":["read"],"resources":["topic:orders, payroll"]}`, "has a space"},
		{grantACLs, "", `{"principal":"user:zoë","operations":["read"],"resources":["topic:orders"]}`, "write User:zoë"},
		{describeUserName, "name=bob", "", `{"has_password":false,"acls":0}`},
	})
}

func TestAQuotaTakesPrintedLimitsAndIsNotOverwrittenUnseen(t *testing.T) {
	const printed = `"limits":{"produce":"100 kB/s","request-time":"50 %","partitions":"5 /s"}}`
	checkCalls(t, testcluster.Start(t, 1), []handlerCall{
		{setQuota, "", `{"entity":{"user":"bob","client-id":"shop"},` + printed, "{}"},
		{setQuota, "", `{"entity":{"user":"bob"},` + printed, "{}"},
		{listQuotas, "filter=User:bob", "", `"producer_byte_rate":100000,"consumer_byte_rate":null,"request_percentage":50,`},
		{setQuota, "", `{"entity":{"user":"bob"},"limits":{"produce":"1MB"}}`, "has changed since it was shown"},
		{clearQuota, "", `{"entity":{"user":"bob"},"keys":["producer_byte_rate"],"seen":"old"}`, "has changed since it was shown"},
	})
}
