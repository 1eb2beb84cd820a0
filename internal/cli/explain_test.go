package cli_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/cli/explain"
	"github.com/klamm/klamm/internal/cli/share"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// The brokers say who has the records of a share group.
func TestAWorkerThatKeepsARecordIsNamed(t *testing.T) {
	addr := apptest.Broker(t, "group.share.record.lock.duration.ms=3600000", "group.share.max.record.lock.duration.ms=3600000") // however slow the machine is
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	if _, err := kadm.NewClient(cl).CreateTopic(ctx, 1, 1, nil, "jobs"); err != nil {
		t.Fatal(err)
	}
	run := func(args ...string) apptest.Result {
		return apptest.Run(t, func(a *app.App) []*cobra.Command { return []*cobra.Command{explain.Command(a), share.Noun(a)} }, addr, "", args...)
	}
	if r := run("share", "seek", "work", "--to", "start", "--topic", "jobs", "--apply"); r.Exit != app.ExitOK {
		t.Fatalf("%+v", r)
	}
	if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "jobs", Value: []byte("x")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	worker, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumeTopics("jobs"), kgo.ShareGroup("work"), kgo.ClientID("slow"))
	if err != nil {
		t.Fatal(err)
	}
	defer worker.Close()
	for worker.PollFetches(ctx).Empty() && ctx.Err() == nil {
	}
	if r := run("explain", "work"); !strings.Contains(r.Out, "Member slow at 127.0.0.1 has 1 record, and has not acknowledged it. Its lock ends in ") {
		t.Errorf("%+v", r)
	}
}

// Groups of both protocols are explained from what the broker says: here, the second member has nothing to read.
func TestAMemberWithoutPartitionsIsNamed(t *testing.T) {
	addr := apptest.Broker(t, "group.initial.rebalance.delay.ms=0", "group.consumer.heartbeat.interval.ms=100", "group.consumer.min.heartbeat.interval.ms=100")
	admin := testclient.Connect(t, addr)
	if _, err := admin.Admin.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	//lint:ignore SA1029 the library asks for this key
	newer := context.WithValue(context.Background(), "opt_in_kafka_next_gen_balancer_beta", true)
	for name, opts := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.WithContext(newer)}} {
		for range 2 {
			cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(addr), kgo.ConsumerGroup(name), kgo.ConsumeTopics("t"), kgo.ClientID("reader"), kgo.HeartbeatInterval(100 * time.Millisecond)}, opts...)...)
			if err != nil {
				t.Fatal(err)
			}
			defer cl.Close()
		}
		want := "1 of 2 members read nothing, because the group has only 1 partition: reader at 127.0.0.1."
		var r apptest.Result
		for until := time.Now().Add(3 * time.Minute); !strings.Contains(r.Out, want); {
			if time.Now().After(until) {
				t.Fatalf("%s: %+v", name, r)
			}
			r = apptest.Run(t, func(a *app.App) []*cobra.Command { return []*cobra.Command{explain.Command(a)} }, addr, "", "explain", "group", name)
		}
		rows, _, err := groups.List(t.Context(), admin)
		if i := slices.IndexFunc(rows, func(r groups.Summary) bool { return r.Group == name }); err != nil || i < 0 || rows[i].Type != name {
			t.Errorf("%+v, %v", rows, err)
		}
	}
}
