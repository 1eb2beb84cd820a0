package backups

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func start(t *testing.T, store string, overrides ...string) *client.Client {
	overrides = append(overrides, "remote.log.storage.system.enable=true", "rsm.config.storage.root="+store,
		"offsets.topic.num.partitions=2", "share.coordinator.state.topic.num.partitions=2")
	return testclient.Connect(t, apptest.Broker(t, overrides...))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestAListNamesTheGroupsThatReadLeftOutTopics(t *testing.T) {
	t.Parallel()
	cl, ctx := start(t, t.TempDir()), t.Context()
	_, err := cl.Admin.CreateTopics(ctx, 1, 1, map[string]*string{points.KeyInclude: new("false")}, "clicks", "unread")
	must(t, err)

	var offsets kadm.Offsets
	offsets.AddOffset("clicks", 0, 0, -1)
	must(t, cl.Admin.CommitAllOffsets(ctx, "counter", offsets))
	_, err = cl.Admin.AlterShareGroupOffsets(ctx, "workers", offsets)
	must(t, err)

	point, err := Create(ctx, cl, CreateOptions{})
	must(t, err)
	listing, err := List(ctx, cl, "")
	must(t, err)

	note := listing.AddReaders(ctx, cl)
	if got := fmt.Sprint(listing.Newest().LeftOutTopics); got != "[{clicks [counter workers]} {unread []}]" || note != "" {
		t.Errorf("it leaves out %s; %s", got, note)
	}

	must(t, Delete(ctx, cl, []points.ID{point.ID}))
	after, err := List(ctx, cl, "")
	must(t, err)
	if !listing.Has(point.ID) || after.Has(point.ID) {
		t.Errorf("the points were %v, and are %v", listing.Points, after.Points)
	}
}

func TestCreateFailsWithTheCause(t *testing.T) {
	t.Parallel()
	store := t.TempDir()

	failing := start(t, filepath.Join(store, "unmounted"))
	failing.Timeout = time.Second
	for _, c := range []struct {
		cl         *client.Client
		code, text string
	}{
		{failing, failure.CodeTimeout, "unmounted"},
		{start(t, store, points.KeyScope+"="+points.ScopeNone), failure.CodeRefused, points.KeyScope},
		{start(t, store, "authorizer.class.name="+acl.StandardAuthorizer), failure.CodeAuth, ""},
		{testclient.Connect(t, apptest.Broker(t)), failure.CodeNotHere, "no store"},
	} {
		_, err := Create(t.Context(), c.cl, CreateOptions{})
		if err == nil || failure.From(err).Code != c.code || !strings.Contains(err.Error(), c.text) {
			t.Errorf("got %v, want %s with %q", err, c.code, c.text)
		}
	}
}

func TestAnUploadThatAlwaysStartsAgainMakesNoProgress(t *testing.T) {
	var s stall
	now := time.Unix(0, 0)
	var stalled []time.Duration
	for _, bytes := range []int64{0, 9, 0, 9, 0, 9, 0, 9, 0, 10} {
		now = now.Add(time.Second)
		stalled = append(stalled, s.observe(bytes, now))
	}

	if got := fmt.Sprint(stalled); got != "[0s 0s 1s 0s 1s 0s 1s 2s 3s 0s]" {
		t.Error(got)
	}
}

func TestAChoiceIsAPointOrATimeAndNeverEmpty(t *testing.T) {
	now := time.Date(2026, 1, 31, 15, 4, 5, 0, time.UTC)
	for text, want := range map[string]points.Choice{
		"20260131-150405.000":  {Point: points.ID(now.UnixMilli())},
		"-1h":                  {At: now.Add(-time.Hour)},
		"":                     {},
		"0001-01-01T00:00:00Z": {},
		"20260131-150405":      {},
	} {
		if got, err := ParseChoice(text, now); got != want || (err == nil) != Explicit(want) {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}

func TestAnIncompletePointNamesItsPartitions(t *testing.T) {
	gaps := []points.Gap{{Topic: "orders", Partition: 2, Reason: "it has no leader"}}
	verdict := Verdict{Point: PointOf(points.Summary{ID: 1, Lacking: 3, Gaps: gaps}), Intact: true}
	if err := verdict.Err(); err == nil || failure.From(err).Why != "orders:2: it has no leader\nand 2 more" {
		t.Error(err)
	}
}
