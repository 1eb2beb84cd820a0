package mirror

import (
	"context"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// fixture is a broker with a mirror named old. The test writes what the service would.
type fixture struct {
	*testing.T
	broker string
	log    *statelog.Log
	state  *mirrors.State
	old    *mirrors.Stored
	stderr strings.Builder
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{T: t, broker: apptest.Broker(t), old: &mirrors.Stored{Name: "old"}}
	f.log, f.state = mirrors.NewLog(testclient.Connect(t, f.broker).Config, slog.New(slog.DiscardHandler))

	var running sync.WaitGroup
	running.Go(func() { f.log.Run(t.Context()) })
	t.Cleanup(running.Wait)

	f.write(f.old.PutMirror(&mirrors.Mirror{Properties: map[string]string{"bootstrap.servers": "kafka1:9092"}}))
	return f
}

func (f *fixture) write(records ...statelog.Record) {
	f.Helper()
	if err := f.log.Update(f.Context(), func() ([]statelog.Record, error) { return records, nil }); err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) listOrders() {
	f.write(f.old.PutTopic("orders", &mirrors.Topic{Phase: mirrors.Copying}), f.old.PutStatus(&mirrors.Status{Listed: true}))
}

func (f *fixture) awaitPhase(want mirrors.Phase) {
	testcluster.Until(f, "orders is "+string(want), func(ctx context.Context) (reached bool) {
		if f.log.Sync(ctx) == nil {
			f.log.View(func() { reached = f.state.Mirror("old").Topics["orders"].Phase == want })
		}
		return reached
	})
}

// start starts a command of klamm mirror. wait returns its output and its error.
func (f *fixture) start(ctx context.Context, args ...string) (wait func() (string, error)) {
	var out strings.Builder
	a := apptest.Discard()
	a.Out = &out
	a.Err = &f.stderr

	root := Noun(a, &cobra.Command{Use: "serve"})
	a.Flags(root)
	root.SetArgs(append(args, "-b", f.broker))
	root.SetOut(io.Discard)
	root.SetErr(io.Discard)

	done := make(chan error)
	go func() { done <- root.ExecuteContext(ctx) }()
	return func() (string, error) {
		err := <-done
		return out.String(), err
	}
}

func TestAPromotionWaitsForANewMirrorsTopicsAndOutlivesItsCommand(t *testing.T) {
	f := newFixture(t)
	ctx, interrupt := context.WithCancel(t.Context())
	wait := f.start(ctx, "promote", "old")

	f.listOrders()
	f.awaitPhase(mirrors.Promoting)
	interrupt()

	_, err := wait()
	if err == nil || !strings.Contains(err.Error(), "continues") || !strings.Contains(failure.From(err).Try, "--cancel") {
		t.Errorf("got %v", err)
	}

	if _, err := f.start(t.Context(), "promote", "old", "--cancel")(); err != nil {
		t.Fatal(err)
	}
	f.awaitPhase(mirrors.Copying)
}

func TestAPromotionNamesTheTopicsThatItHasLeftReadOnly(t *testing.T) {
	const warning = "still read-only: topic payments; run klamm mirror promote old payments"
	cases := map[string]struct {
		names          []string
		reversed, warn bool
	}{
		"all topics":          {warn: true},
		"a named topic":       {names: []string{"orders"}},
		"the other direction": {reversed: true},
	}

	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.listOrders()
			wait := f.start(t.Context(), append([]string{"promote", "old"}, c.names...)...)

			f.awaitPhase(mirrors.Promoting)
			f.write(f.old.PutTopic("payments", &mirrors.Topic{Phase: mirrors.Copying, Reversed: c.reversed}))
			f.write(f.old.PutTopic("orders", &mirrors.Topic{Phase: mirrors.Promoted, Cut: &mirrors.Cut{}}))

			if _, err := wait(); err != nil || strings.Contains(f.stderr.String(), warning) != c.warn {
				t.Errorf("got %v:\n%s", err, &f.stderr)
			}
		})
	}
}

func TestAFailoverListsTheTransactionsThatItAborts(t *testing.T) {
	f := newFixture(t)
	f.listOrders()
	wait := f.start(t.Context(), "failover", "old", "-y")

	f.awaitPhase(mirrors.FailingOver)
	aborted := []mirrors.Transaction{{ProducerID: 1234, FirstOffset: 7}}
	cut := &mirrors.Cut{Original: []int64{9}, Copy: []int64{10}, Failover: true, Aborted: aborted}
	f.write(f.old.PutTopic("orders", &mirrors.Topic{Phase: mirrors.Promoted, Cut: cut}))

	if out, err := wait(); err != nil || !strings.Contains(strings.Join(strings.Fields(out), " "), "orders 0 1234 7") {
		t.Errorf("got %v:\n%s", err, out)
	}
}

func TestAStepFailsIfItsTopicLeavesTheMirror(t *testing.T) {
	f := newFixture(t)
	f.listOrders()
	wait := f.start(t.Context(), "failover", "old", "-y")

	f.awaitPhase(mirrors.FailingOver)
	f.write(f.old.PutTopic("orders", nil))

	if out, err := wait(); err == nil || !strings.Contains(err.Error(), "orders") {
		t.Errorf("got %v:\n%s", err, out)
	}
}

func TestDescribeFailsForAMirrorWithAProblem(t *testing.T) {
	f := newFixture(t)
	f.write(f.old.PutTopic("orders", &mirrors.Topic{Phase: mirrors.Copying, Stop: "the original was deleted"}))

	out, err := f.start(t.Context(), "describe", "old")()
	if app.ExitCode(err) != app.ExitUnhealthy || !strings.Contains(out, "problem: topic orders: the original was deleted") {
		t.Errorf("got %v:\n%s", err, out)
	}
}
