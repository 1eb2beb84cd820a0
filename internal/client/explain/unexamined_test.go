package explain_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/explain"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestReplicationIsNotBlamedForATransactionThatMayNotBeExamined(t *testing.T) {
	ctx := t.Context()
	broker := apptest.Broker(t,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
	cl := testclient.Connect(t, broker)
	producer := testclient.Connect(t, broker, kgo.TransactionalID("pay"))

	_, err := cl.Admin.CreateTopic(ctx, 1, 1, nil, "t")
	err = errors.Join(err, producer.BeginTransaction(), producer.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())
	if err != nil {
		t.Fatal(err)
	}

	// From now on, the client may describe the topic and the cluster, but not the producers.
	rights := kadm.NewACLs().Allow("User:*").Topics("t").Clusters().Operations(kadm.OpDescribe)
	if _, err := cl.Admin.CreateACLs(ctx, rights.ResourcePatternType(kadm.ACLPatternLiteral)); err != nil {
		t.Fatal(err)
	}

	causes, err := explain.Name(ctx, cl, "partition", "t:0")
	got := fmt.Sprint(causes)
	if err != nil || !strings.Contains(got, "unknown which: TOPIC_AUTHORIZATION_FAILED") || strings.Contains(got, "replicated") {
		t.Errorf("got %s, %v", got, err)
	}
}
