package cluster

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/nodes"
	"github.com/klamm/klamm/internal/client/settings"
)

// nouns is the tree that these tests run.
func nouns(a *app.App) []*cobra.Command { return []*cobra.Command{Noun(a), Nodes(a)} }

func TestBrokersThatDifferHaveARowEach(t *testing.T) {
	row := func(key, value string) settings.Row {
		return settings.Row{Key: key, Value: &value, Source: "STATIC_BROKER_CONFIG"}
	}
	got := map[string]*settings.Resource{
		"1": {Name: "1", Rows: []settings.Row{row("log.dirs", "/a"), row("same", "x")}},
		"2": {Name: "2", Rows: []settings.Row{row("log.dirs", "/b"), row("same", "x")}},
		"3": {Name: "3", Err: kerr.BrokerNotAvailable},
	}
	var rows []nodes.Setting
	var out strings.Builder
	a := apptest.Discard()
	a.Out = &out
	form := &app.Form{}
	if err := form.Set("json"); err != nil {
		t.Fatal(err)
	}
	err := show(a, form, got, []int32{1, 2, 3}, nil, nil, false)
	if f := failure.From(err); app.ExitCode(f) != app.ExitPartly || json.Unmarshal([]byte(out.String()), &rows) != nil {
		t.Fatalf("%v: %s", err, out.String())
	}
	var text []string
	for _, r := range rows {
		text = append(text, brokerText(r.Broker)+" "+r.Key+"="+*r.Value)
	}
	if s := strings.Join(text, ", "); s != "1 log.dirs=/a, 2 log.dirs=/b, all same=x" {
		t.Error(s)
	}
}

func TestMistakesAreRefusedBeforeABrokerIsAsked(t *testing.T) {
	for _, c := range []struct{ line, want string }{
		{"cluster health --exit-when soon", "the only state is ready"},
		{"cluster health --min-free 101", "0 to 100"},
		{"cluster config --broker -2", "not a broker id"},
		{"cluster config a --set b=c", "keys to show and changes"},
		{"cluster config --dry-run", "--dry-run needs"},
		{"cluster info x", "unexpected argument"},
		{"node describe", "ID is missing"},
		{"node describe one", "is not a node id"},
		{"node log-level server=LOUD", "the levels are TRACE"},
		{"node log-level server root=INFO", "loggers to show and changes"},
		{"node log-level =INFO", "expected LOGGER=LEVEL"},
		{"node log-level --dry-run", "--dry-run needs"},
	} {
		r := apptest.Run(t, nouns, "127.0.0.1:1", "", strings.Fields(c.line)...)
		if r.Exit != app.ExitUsage || r.Out != "" || !strings.Contains(r.Err, c.want) {
			t.Errorf("%s: exit %d, %s; want %s", c.line, r.Exit, r.Err, c.want)
		}
	}
}

func TestWaitingForAClusterEndsInTime(t *testing.T) {
	began := time.Now()
	r := apptest.Run(t, nouns, "127.0.0.1:1", "", "cluster", "health", "--exit-when", "ready", "--timeout", "1s")
	if r.Exit != app.ExitTimeout || !strings.Contains(r.Err, "not ready after 1 s") || !strings.Contains(r.Err, "no broker answers") {
		t.Errorf("%+v", r)
	}
	if d := time.Since(began); d > 20*time.Second {
		t.Errorf("it took %s", d)
	}
	broker := apptest.Broker(t)
	if r = apptest.Run(t, nouns, broker, "", "cluster", "health", "--exit-when", "ready", "--min-free", "0", "-o", "name"); r.Exit != 0 || !strings.HasPrefix(r.Out, "brokers\n") {
		t.Errorf("%+v", r)
	}
	if r = apptest.Run(t, nouns, broker, "", "cluster", "health", "--min-free", "100"); r.Exit != app.ExitUnhealthy || !strings.Contains(r.Err, "K1012") {
		t.Errorf("%+v", r)
	}
}
