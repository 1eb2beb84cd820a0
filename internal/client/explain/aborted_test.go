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
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestAbortedRecordsDoNotCountAgainstAGroup(t *testing.T) {
	ctx := t.Context()
	broker := apptest.Broker(t)
	cl := testclient.Connect(t, broker)
	producer := testclient.Connect(t, broker, kgo.TransactionalID("pay"))

	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	explained := func(group, want string) {
		t.Helper()
		causes, err := explain.Group(ctx, cl, group)
		if got := fmt.Sprint(causes); err != nil || !strings.Contains(got, want) {
			t.Errorf("%s, %v; want %q", got, err, want)
		}
	}

	lags := func(group string, want int64) {
		t.Helper()
		described, fails := groups.Describe(ctx, cl, []string{group}, groups.WithTimes)
		if len(fails) > 0 || described[0].Lag != want {
			t.Errorf("the lag of %s is not %d: %+v, %v", group, want, described, fails)
		}
	}

	_, err := cl.Admin.CreateTopic(ctx, 1, 1, nil, "t")
	check(err,
		cl.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(),
		producer.BeginTransaction(),
		producer.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(),
		producer.EndTransaction(ctx, kgo.TryAbort))

	// The marker is written after the answer.
	marker := []records.Span{{Topic: "t", Start: 2, End: records.Open, Next: 2}}
	check(records.Read(ctx, cl, marker, records.ReadOptions{Control: true, Limit: 1}, func(*kgo.Record) error { return nil }))

	for group, offset := range map[string]int64{"done": 1, "behind": 0} {
		_, err := cl.Admin.CommitOffsets(ctx, group, kadm.Offsets{"t": {0: {Topic: "t", At: offset, LeaderEpoch: -1}}})
		check(err)
	}

	explained("done", "has read everything")
	explained("behind", explain.Stuck)
	lags("done", 0)
	lags("behind", 3)
	if got := explain.CheckGroups(ctx, cl); len(got) != 1 || got[0].Detail != "group behind (no members) is stuck" {
		t.Errorf("the check says %+v", got)
	}

	member := testclient.Connect(t, broker, kgo.ConsumerGroup("behind"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	check(member.PollFetches(ctx).Err(), member.CommitUncommittedOffsets(ctx))
	explained("behind", "Nothing holds it up")

	check(producer.BeginTransaction(), producer.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())
	explained("behind", "because transaction pay")
	lags("behind", 1)
}
