package acls_test

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestAClientLearnsWhichRightsItLacks(t *testing.T) {
	cl := testclient.Connect(t, apptest.Broker(t, "authorizer.class.name="+acl.StandardAuthorizer, acl.KeyOpen+"=true"))
	for _, grant := range [][2]string{
		{"read", "topic:orders"}, {"alter-configs", "topic:*"}, {"read", "txn:none"}, {"describe", "cluster"},
	} {
		e, _ := acls.ParseResource(grant[1])
		e.Operation, _ = acls.ParseOperation(grant[0])
		e.Principal, e.Host = "User:*", "*"
		e.PermissionType = acl.Allow
		if err := acls.Create(t.Context(), cl, []acl.Entry{e}); err != nil {
			t.Fatal(err)
		}
	}

	held := auth.Right{Operation: auth.Read, Resource: auth.Topic, Name: "orders"}
	for _, test := range []struct {
		op             auth.Operation
		resource       auth.ResourceType
		name           string
		lacks, onKafka bool
	}{
		{auth.Write, auth.Topic, "orders", true, true},
		{auth.Write, auth.Topic, "hidden", true, true},
		{auth.AlterConfigs, auth.Topic, "hidden", false, false},
		{auth.Create, auth.Topic, "hidden", true, false},
		{auth.Read, auth.Topic, "", false, false},
		{auth.Write, auth.Topic, "", true, false},
		{auth.Write, auth.TransactionalID, "none", true, false},
		{auth.Describe, auth.Cluster, auth.ClusterName, false, false},
		{auth.Alter, auth.Cluster, auth.ClusterName, true, true},
		{-1, auth.Topic, "", false, false},
		{auth.Read, 99, "", false, false},
	} {
		// The right is in a second request.
		right := auth.Right{Operation: test.op, Resource: test.resource, Name: test.name}
		rights := append(slices.Repeat([]auth.Right{held}, auth.MaxRights), right)

		if lacks, err := acls.Lacks(t.Context(), cl, rights...); lacks != test.lacks || err != nil {
			t.Errorf("lacks %v: %t, %v", right, lacks, err)
		}
		if lacks, err := acls.LacksOperation(t.Context(), cl, rights); lacks != test.onKafka || err != nil {
			t.Errorf("lacks %v by the authorized operations: %t, %v", right, lacks, err)
		}
	}
}
