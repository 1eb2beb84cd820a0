package testcluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// A client may do what an ACL allows, on every broker and after a restart, and nothing else.
func TestACLsDecideWhatClientsMayDo(t *testing.T) {
	t.Parallel()
	c, as := mutualTLS(t, "authorizer.class.name="+acl.StandardAuthorizer,
		"super.users=User:node1;User:node2;User:node3;User:admin")
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()
	admin := kadm.NewClient(c.Client(t, as("admin")))
	if _, err := admin.CreateTopic(ctx, 3, 3, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	alice := c.Client(t, as("alice"), kgo.DefaultProduceTopic("orders"), kgo.DisableIdempotentWrite())
	produce := func() error { return alice.ProduceSync(ctx, &kgo.Record{Value: []byte("x")}).FirstErr() }
	if err := produce(); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("without an ACL, producing is answered with %v", err)
	}
	if r, err := kadm.NewClient(alice).DescribeACLs(ctx, kadm.NewACLs().Topics("orders").Allow().AllowHosts().Operations(kadm.OpAny).ResourcePatternType(kadm.ACLPatternAny)); err != nil || len(r) != 1 || !errors.Is(r[0].Err, kerr.ClusterAuthorizationFailed) {
		t.Errorf("who may not describe the cluster asks for ACLs and gets %v, %v", r, err)
	}
	create(t, ctx, admin, kadm.NewACLs().Topics("ord").Allow("User:alice").AllowHosts("*").Operations(kadm.OpWrite).ResourcePatternType(kadm.ACLPatternPrefixed))
	c.Until(t, "the leaders know the ACL", func(context.Context) bool { return produce() == nil })

	// Several people change the lists at the same time, through different brokers (case 54, KAFKA-3328).
	var all sync.WaitGroup
	for n := range 6 {
		all.Go(func() {
			mine := kadm.NewClient(c.Client(t, as("admin")))
			for i := range 5 {
				b := kadm.NewACLs().Topics("shared").Allow(fmt.Sprintf("User:%d-%d", n, i)).AllowHosts("*").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
				create(t, ctx, mine, b)
				if i%2 == 0 {
					continue
				}
				if r, err := mine.DeleteACLs(ctx, b); err != nil || len(r) != 1 || len(r[0].Deleted) != 1 {
					t.Errorf("deleting an ACL: %v, %v", r, err)
				}
			}
		})
	}
	all.Wait()
	c.Stop(1, 2, 3)
	c.Start()
	r, err := admin.DescribeACLs(ctx, kadm.NewACLs().Topics("shared").Allow().AllowHosts().Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral))
	if err != nil || len(r) != 1 || len(r[0].Described) != 6*3 {
		t.Errorf("%v, %v; want 18 ACLs", r, err)
	}
	if err := produce(); err != nil {
		t.Errorf("after a restart, producing is answered with %v", err)
	}
}

func create(t *testing.T, ctx context.Context, admin *kadm.Client, b *kadm.ACLBuilder) {
	t.Helper()
	r, err := admin.CreateACLs(ctx, b)
	if err != nil || len(r) != 1 || r[0].Err != nil {
		t.Errorf("creating an ACL: %v, %v", r, err)
	}
}

// The scheduler writes to a delay topic's target on behalf of whoever has created the topic.
func TestADelayTopicGivesNoRightToItsTarget(t *testing.T) {
	t.Parallel()
	c, as := mutualTLS(t, "authorizer.class.name="+acl.StandardAuthorizer,
		"super.users=User:node1;User:node2;User:node3;User:admin")
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()

	admin, alice := kadm.NewClient(c.Client(t, as("admin"))), kadm.NewClient(c.Client(t, as("alice")))
	if _, err := admin.CreateTopic(ctx, 1, 3, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	allow := func(topic string, op kadm.ACLOperation) {
		rule := kadm.NewACLs().Topics(topic).Allow("User:alice").AllowHosts("*").Operations(op)
		create(t, ctx, admin, rule.ResourcePatternType(kadm.ACLPatternLiteral))
	}
	createLater := func() kadm.CreateTopicResponse {
		result, _ := alice.CreateTopic(ctx, -1, 3, map[string]*string{"klamm.delay.target": new(" orders")}, "later")
		return result
	}

	allow("later", kadm.OpCreate)
	c.Until(t, "only the right to write is missing", func(context.Context) bool {
		return strings.Contains(createLater().ErrMessage, "not allowed to write to topic orders")
	})

	allow("orders", kadm.OpWrite)
	c.Until(t, "the delay topic is created", func(context.Context) bool {
		result := createLater()
		return result.Topic == "later" && (result.Err == nil || errors.Is(result.Err, kerr.TopicAlreadyExists))
	})
}

// The rights to another cluster's topics are unknown here, so only administrators may read or delete its objects.
func TestRestoringFromTheStoreNeedsTheRightToAlterTheCluster(t *testing.T) {
	t.Parallel()
	c, as := mutualTLS(t, "authorizer.class.name="+acl.StandardAuthorizer,
		"super.users=User:node1;User:node2;User:node3;User:admin")
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()

	admin, alice := kadm.NewClient(c.Client(t, as("admin"))), kadm.NewClient(c.Client(t, as("alice")))
	rule := kadm.NewACLs().Topics("mine").Allow("User:alice").AllowHosts("*").Operations(kadm.OpAll)
	create(t, ctx, admin, rule.ResourcePatternType(kadm.ACLPatternLiteral))

	from := map[string]*string{"klamm.remote.restore.from": new("c/AQAAAAAAAAAAAAAAAAAAAA")}
	c.Until(t, "only the right to the cluster is missing for a restore", func(context.Context) bool {
		result, _ := alice.CreateTopic(ctx, 1, 3, from, "mine")
		return errors.Is(result.Err, kerr.ClusterAuthorizationFailed)
	})

	takeOver := []kadm.AlterConfig{{Name: "klamm.remote.restore.take.over", Value: new("TRUE")}}
	c.Until(t, "only the right to the cluster is missing for taking over", func(context.Context) bool {
		results, err := alice.AlterTopicConfigs(ctx, takeOver, "mine")
		return err == nil && errors.Is(results[0].Err, kerr.ClusterAuthorizationFailed)
	})
}
