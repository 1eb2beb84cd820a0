package integration_test

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestAGroupThatHasReadEveryRecordOfATransactionHasNoLag(t *testing.T) {
	ctx := t.Context()
	cl := testclient.Connect(t, apptest.Broker(t), kgo.TransactionalID("writer"))
	_, err := cl.Admin.CreateTopic(ctx, 1, 1, nil, "t")
	err = errors.Join(err, cl.BeginTransaction(), cl.ProduceSync(ctx, &kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t"}).FirstErr(),
		cl.EndTransaction(ctx, kgo.TryCommit))
	// The marker is written after the answer.
	marker := records.Span{Topic: "t", Start: 2, End: records.Open, Next: 2}
	err = errors.Join(err, records.Read(ctx, cl, []records.Span{marker}, records.ReadOptions{Control: true, Limit: 1}, func(*kgo.Record) error { return nil }))
	for group, offset := range map[string]int64{"done": 2, "behind": 1} {
		_, failed := cl.Admin.CommitOffsets(ctx, group, kadm.Offsets{"t": {0: {Topic: "t", At: offset, LeaderEpoch: -1}}})
		err = errors.Join(err, failed)
	}
	if err != nil {
		t.Fatal(err)
	}
	found, fails := groups.Describe(ctx, cl, []string{"done", "behind"}, groups.WithTimes)
	if len(fails) > 0 || found[0].Offsets[0].End != 3 || found[0].Lag != 0 || found[1].Lag == 0 {
		t.Errorf("%+v, %v", found, fails)
	}
}
