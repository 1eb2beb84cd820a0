package demo

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client"
)

func TestTheSameSeedIsTheSameShop(t *testing.T) {
	tell := func(seed uint64) (all []string) {
		s := newShop(seed, time.Unix(1_767_225_600, 0))
		for _, r := range s.furnish() {
			all = append(all, r.Topic+string(r.Key)+string(r.Value))
		}
		for range 2000 {
			r := s.next()
			all = append(all, fmt.Sprint(r.Topic, string(r.Key), string(r.Value), r.Headers, r.Timestamp.UnixMilli()))
		}
		return all
	}
	one := tell(7)
	if !slices.Equal(one, tell(7)) {
		t.Error("the same seed is another shop")
	}
	if slices.Equal(one, tell(8)) {
		t.Error("another seed is the same shop")
	}
	for _, topic := range []string{topicOrders, topicPayments, topicClicks, topicCustomers, topicInventory} {
		if !slices.ContainsFunc(one, func(s string) bool { return strings.HasPrefix(s, topic) }) {
			t.Errorf("nothing happens in %s", topic)
		}
	}
	if !strings.Contains(strings.Join(one, ""), `"status":"refused"`) {
		t.Error("no payment is refused, and the block tells people to look for one")
	}
}

func TestThePromptRunsCommandsAgainstTheShop(t *testing.T) {
	var ran [][]string
	run := func(_ context.Context, a *app.App, args []string) int {
		ran = append(ran, args)
		addrs, from, err := a.Seeds()
		if err != nil || from != "--brokers" || len(addrs) != 1 {
			t.Errorf("%v: brokers %v from %s, %v", args, addrs, from, err)
		}
		return 0
	}
	build := func(a *app.App) []*cobra.Command { return []*cobra.Command{Command(a, run)} }
	in := "topic list\n\nklamm topic grep orders 'two words'  # comment\nload 100\nload x\ngroup 'open\ndev\nhelp\nquit\ntopic list\n"
	r := apptest.Run(t, build, "", in, "demo", "shop", "--listen", "127.0.0.1:0", "--load", "200")
	if r.Exit != 0 {
		t.Fatalf("%+v", r)
	}
	want := [][]string{{"klamm", "topic", "list"}, {"klamm", "topic", "grep", "orders", "two words"}}
	if fmt.Sprint(ran) != fmt.Sprint(want) {
		t.Errorf("ran %q, want %q", ran, want)
	}
	for _, s := range []string{
		"in memory", "Console   http://127.0.0.1:", "5 topics, 3 consumer groups", "200 events/s", "\n100 events/s\n",
		"load N: N must be from 0", "unclosed quote", "the demo is running already", "nothing was saved",
	} {
		if !strings.Contains(r.Err, s) {
			t.Errorf("lacks %q:\n%s", s, r.Err)
		}
	}
	if r := apptest.Run(t, build, "", "", "demo", "flowers"); r.Exit != app.ExitUsage || !strings.Contains(r.Err, "the only one is shop") {
		t.Errorf("%+v", r)
	}
}

func TestTheFirstLookAtTheGroupThatLagsFindsItsLag(t *testing.T) {
	committed := 0
	run := func(ctx context.Context, a *app.App, _ []string) int {
		c := &cobra.Command{}
		c.SetContext(ctx)
		if err := a.Run(c, func(ctx context.Context, cl *client.Client) error {
			offsets, err := cl.Admin.FetchOffsets(ctx, groupAnalytics)
			offsets.Each(func(kadm.OffsetResponse) { committed++ })
			return err
		}); err != nil {
			t.Error(err)
		}
		return 0
	}
	build := func(a *app.App) []*cobra.Command { return []*cobra.Command{Command(a, run)} }
	if r := apptest.Run(t, build, "", "group lag\n", "demo", "shop", "--listen", "127.0.0.1:0", "--load", "0"); r.Exit != 0 || committed != 12 {
		t.Errorf("%d partitions have a commit, and without one there is no lag; %+v", committed, r)
	}
}

func TestATakenPortOfTheDemoIsSaid(t *testing.T) {
	addr := apptest.Broker(t)
	var b bytes.Buffer
	a := &app.App{In: strings.NewReader(""), Out: &b, Err: &b, Env: func(string) string { return "" }}
	exit := apptest.RunApp(t, a, func(a *app.App) []*cobra.Command {
		return []*cobra.Command{Command(a, func(context.Context, *app.App, []string) int { return 0 })}
	}, "", "demo", "shop", "--listen", addr)
	if exit != app.ExitFailed || !strings.Contains(b.String(), "is in use") {
		t.Errorf("exit %d: %s", exit, b.String())
	}
}

func TestReviewsBecomeRatingsAndLargeOrdersBecomeDeadLetters(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	got := map[string]int{}
	run := func(ctx context.Context, a *app.App, _ []string) int {
		c := &cobra.Command{}
		c.SetContext(ctx)
		read := func(_ context.Context, cl *client.Client) error {
			for ctx.Err() == nil && (got[topicReviews] < pastReviews || got["ratings"] == 0 || got[topicDeadLetters] < deadLetters) {
				cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
					if got[r.Topic]++; r.Topic != topicDeadLetters && r.Value[0] != 0 {
						t.Errorf("a record of %s has no schema id: %q", r.Topic, r.Value)
					}
				})
			}
			return ctx.Err()
		}
		if err := a.Run(c, read, kgo.ConsumeTopics(topicReviews, "ratings", topicDeadLetters)); err != nil {
			t.Errorf("%v after %v", err, got)
		}
		return 0
	}
	build := func(a *app.App) []*cobra.Command { return []*cobra.Command{Command(a, run)} }
	r := apptest.Run(t, build, "", "consume\n", "demo", "shop", "--listen", "127.0.0.1:0", "--load", "0")
	if r.Exit != 0 || got[topicReviews] != pastReviews || got[topicDeadLetters] != deadLetters || strings.Contains(r.Err, "ERROR") {
		t.Errorf("read %v; %+v", got, r)
	}
	if left, err := os.ReadDir(temporary); err != nil || len(left) > 0 {
		t.Errorf("the demo has left %v, %v", left, err)
	}
}

func TestTheShopOpensWithoutADirectoryForItsDatabase(t *testing.T) {
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	build := func(a *app.App) []*cobra.Command { return []*cobra.Command{Command(a, nil)} }
	r := apptest.Run(t, build, "", "", "demo", "shop", "--listen", "127.0.0.1:0", "--load", "0")
	if r.Exit != 0 || !strings.Contains(r.Err, "Pipeline  none, because") {
		t.Errorf("%+v", r)
	}
}

func TestTheSlowGroupAdvancesInEveryPartitionAndLimitsItsLag(t *testing.T) {
	b := &backlog{records: map[partition][]*kgo.Record{}}
	b.add(&kgo.Record{Topic: topicOrders, Offset: 7})
	for offset := range int64(3 * maxBacklog) {
		b.add(&kgo.Record{Topic: topicClicks, Offset: offset})
	}

	finished := client.Map(b.takeOldest(), func(r *kgo.Record) int64 { return r.Offset })
	slices.Sort(finished)
	if !slices.Equal(finished, []int64{7, 2 * maxBacklog}) {
		t.Errorf("finished the offsets %v", finished)
	}

	b.forget(t.Context(), nil, map[string][]int32{topicClicks: {0}})
	if left := b.takeOldest(); len(left) > 0 {
		t.Errorf("would commit another member's record: %+v", left[0])
	}
}
