package explain_test

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/explain"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestAGroupThatHasNotMovedYetIsNotStuck(t *testing.T) {
	ctx := t.Context()
	cl := testclient.Connect(t, apptest.Broker(t))

	var offsets kadm.Offsets
	offsets.AddOffset("t", 0, 0, -1)
	_, err := cl.Admin.CreateTopic(ctx, 1, 1, nil, "t")
	err = errors.Join(err, cl.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(), cl.Admin.CommitAllOffsets(ctx, "g", offsets))
	if err != nil {
		t.Fatal(err)
	}

	testclient.MakeMirror(t, cl.Admin, "t")
	if report := explain.CheckGroups(ctx, cl); len(report) > 0 {
		t.Errorf("before the promotion, the check is %v", report)
	}

	testclient.Promote(t, cl.Admin, "t")
	if report := explain.CheckGroups(ctx, cl); len(report) == 0 {
		t.Error("after the promotion, the group is not stuck")
	}
}
