package partition

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestWaitFollowsAMoveThatAnEarlierCommandHasStarted(t *testing.T) {
	brokers, _, _ := apptest.Cluster(t, 2)
	if _, err := testclient.Connect(t, brokers[0]).Admin.CreateTopic(t.Context(), 1, 1, nil, "m"); err != nil {
		t.Fatal(err)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.UnknownTopicRetries(-1))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	for range 20 { // far more than the throttle lets through
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "m", Value: make([]byte, 900_000)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	move := func(args ...string) apptest.Result {
		build := func(a *app.App) []*cobra.Command { return []*cobra.Command{Noun(a)} }
		return apptest.Run(t, build, brokers[0], "", append([]string{"partition", "move", "m:0", "-r", "2"}, args...)...)
	}
	if r := move("--throttle", "1KB"); r.Exit != app.ExitOK {
		t.Fatalf("%+v", r)
	}
	if r := move(); r.Exit != app.ExitOK || !strings.Contains(r.Err, "already moving 1 partition") {
		t.Errorf("without --wait: %+v", r)
	}
	if r := move("--wait", "--timeout", "1s"); r.Exit != app.ExitTimeout {
		t.Errorf("with --wait: %+v", r)
	}
}
