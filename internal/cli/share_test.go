package cli_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/cli/share"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// take returns the values of n records that a consumer gets, sorted. A share group answers each with ack.
func take(ctx context.Context, t *testing.T, n int, ack kgo.AckStatus, opts ...kgo.Opt) (values []string) {
	t.Helper()
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	for len(values) < n && ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			values = append(values, fmt.Sprintf("%s=%s in %d, %d headers", r.Key, r.Value, r.Partition, len(r.Headers)))
		})
		if ack != 0 {
			cl.MarkAcks(ack)
			if err := cl.FlushAcks(ctx); err != nil {
				t.Fatal(err)
			}
		}
	}
	slices.Sort(values)
	return values
}

// What a share group has rejected comes back after a redrive, whether its dead letters have copies or not, and only once.
func TestARedriveGivesAGroupItsDeadLettersAgain(t *testing.T) {
	for _, copies := range []string{"true", "false"} {
		t.Run("copies="+copies, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
			defer cancel()
			addr := apptest.Broker(t)
			cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.RecordPartitioner(kgo.ManualPartitioner()))
			if err != nil {
				t.Fatal(err)
			}
			defer cl.Close()
			adm := kadm.NewClient(cl)
			if _, err := adm.CreateTopic(ctx, 2, 1, nil, "work"); err != nil {
				t.Fatal(err)
			}
			if _, err := adm.CreateTopic(ctx, 1, 1, map[string]*string{"errors.deadletterqueue.group.enable": kadm.StringPtr("true")}, "dlq.work"); err != nil {
				t.Fatal(err)
			}
			alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
			r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g"}
			for _, kv := range [][2]string{{"share.auto.offset.reset", "earliest"}, {"errors.deadletterqueue.topic.name", "dlq.work"}, {"errors.deadletterqueue.copy.record.enable", copies}} {
				r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: kv[0], Value: &kv[1]})
			}
			alter.Resources = append(alter.Resources, r)
			if a, err := alter.RequestWith(ctx, cl); err != nil || a.Resources[0].ErrorCode != 0 {
				t.Fatal(a, err)
			}
			var want []string
			for i := range 3 {
				r := &kgo.Record{Topic: "work", Partition: 1, Key: fmt.Append(nil, "k", i), Value: fmt.Append(nil, "v", i), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("x")}}}
				if err := cl.ProduceSync(ctx, r).FirstErr(); err != nil {
					t.Fatal(err)
				}
				want = append(want, fmt.Sprintf("k%d=v%d in 1, 1 headers", i, i))
			}
			worker := []kgo.Opt{kgo.SeedBrokers(addr), kgo.ConsumeTopics("work"), kgo.ShareGroup("g")}
			if got := take(ctx, t, 3, kgo.AckReject, worker...); !slices.Equal(got, want) {
				t.Fatalf("got %v", got)
			}
			take(ctx, t, 3, 0, kgo.SeedBrokers(addr), kgo.ConsumeTopics("dlq.work"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())) // the letters have arrived

			for _, says := range []string{"gave share group g 3 records again", "gave share group g 0 records again"} {
				got := apptest.Run(t, func(a *app.App) []*cobra.Command { return []*cobra.Command{share.Noun(a)} }, addr, "", "share", "redrive", "g")
				if got.Exit != app.ExitOK || !strings.Contains(got.Err, says) {
					t.Errorf("%+v", got)
				}
			}
			if got := take(ctx, t, 3, kgo.AckAccept, worker...); !slices.Equal(got, want) {
				t.Errorf("after the redrive, the group gets %v", got)
			}
		})
	}
}

func TestARedriveReturnsWhatAGroupWithoutADeadLetterTopicHasGivenUp(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()

	addr := apptest.Broker(t)
	cl := testclient.Connect(t, addr)
	run := func(says string, args ...string) {
		t.Helper()
		nouns := func(a *app.App) []*cobra.Command { return []*cobra.Command{share.Noun(a)} }
		if got := apptest.Run(t, nouns, addr, "", args...); got.Exit != app.ExitOK || !strings.Contains(got.Err, says) {
			t.Fatalf("%v: %+v", args, got)
		}
	}

	// The dead letter topic of group misled refuses every letter for its size.
	for _, group := range []string{"plain", "misled"} {
		if _, err := cl.Admin.CreateTopic(ctx, 1, 1, nil, group+"-work"); err != nil {
			t.Fatal(err)
		}
		if err := cl.ProduceSync(ctx, &kgo.Record{Topic: group + "-work", Value: []byte("order")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		run("", "share", "seek", group, "--to", "start", "--topic", group+"-work", "--apply")
	}
	configs := map[string]*string{"errors.deadletterqueue.group.enable": new("true"), "max.message.bytes": new("100")}
	if _, err := cl.Admin.CreateTopic(ctx, 1, 1, configs, "dlq.small"); err != nil {
		t.Fatal(err)
	}
	change := []settings.Change{{Key: "errors.deadletterqueue.topic.name", Value: new("dlq.small")}}
	if err := settings.Alter(ctx, cl, kmsg.ConfigResourceTypeGroupConfig, []string{"misled"}, change, false)[0].Err; err != nil {
		t.Fatal(err)
	}

	worker := func(group string) []kgo.Opt {
		return []kgo.Opt{kgo.SeedBrokers(addr), kgo.ConsumeTopics(group + "-work"), kgo.ShareGroup(group)}
	}
	take(ctx, t, 5, kgo.AckRelease, worker("plain")...)
	take(ctx, t, 1, kgo.AckReject, worker("misled")...)

	letters := take(ctx, t, 2, 0, kgo.SeedBrokers(addr),
		kgo.ConsumeTopics(queue.DefaultLetterTopic), kgo.MetadataMinAge(time.Second))
	if len(letters) != 2 || strings.Contains(fmt.Sprint(letters), "order") {
		t.Fatalf("the topic that all groups share has %v", letters)
	}

	for _, group := range []string{"plain", "misled"} {
		run("1 record again", "share", "redrive", group)
		run("0 records again", "share", "redrive", group)
		if got := take(ctx, t, 1, kgo.AckAccept, worker(group)...); !slices.Equal(got, []string{"=order in 0, 0 headers"}) {
			t.Errorf("group %s gets %v", group, got)
		}
	}
}
