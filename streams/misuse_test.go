package streams_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/streamstest"
)

func expectError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("\n got %v\nwant %s", err, want)
	}
}

// countLines counts lines in the store "s", by windows if there are any.
func countLines(windows ...streams.Windows) *streams.Builder {
	b := streams.NewBuilder()
	lines := streams.From[string, string](b, "lines").GroupByKey()
	if len(windows) == 0 {
		lines.Count(streams.As("s"))
	} else {
		streams.Window(lines, windows[0]).Count(streams.As("s"))
	}
	return b
}

func TestAStoreThatChangesItsKindIsRefused(t *testing.T) {
	c := startCluster(t)
	c.write(20)
	if err := c.run(countLines(streams.Tumbling(time.Hour)), c.config()); err != nil {
		t.Fatal(err)
	}
	for want, b := range map[string]*streams.Builder{
		"values by key":                      countLines(),
		"windows of 24h0m0s":                 countLines(streams.Tumbling(24 * time.Hour)),
		"sliding windows of 1h0m0s":          countLines(streams.Sliding(time.Hour)),
		"windows of 1h0m0s with offset 1m0s": countLines(streams.Tumbling(time.Hour).Offset(time.Minute)),
		"sessions":                           countLines(streams.Sessions(time.Hour)),
	} {
		expectError(t, c.run(b, c.config()), "store s holds windows of 1h0m0s, but now needs "+want+";")
	}
	if err := c.run(countLines(streams.Tumbling(time.Hour).Grace(time.Hour).Retention(48*time.Hour)), c.config()); err != nil {
		t.Fatal(err)
	}

	// The error offers this remedy.
	admin := kadm.NewClient(testclient.Connect(t, c.broker.Addr()).Client)
	if _, err := admin.DeleteTopic(t.Context(), "app-s-changelog"); err != nil {
		t.Fatal(err)
	}
	await(t, "the changelog is gone", func() bool {
		topics, err := kadm.NewClient(testclient.Connect(t, c.broker.Addr()).Client).ListTopics(t.Context())
		return err == nil && !topics.Has("app-s-changelog")
	})

	stop := c.run(countLines(), c.config())
	expectError(t, stop, "store s: it is new")
	testclient.AcceptLoss(t, testclient.Connect(t, c.broker.Addr()).Client, stop.Error())
	if err := c.run(countLines(), c.config()); err != nil {
		t.Fatal(err)
	}
}

func TestAMissingOutputIsNamedWithItsRemedy(t *testing.T) {
	t.Parallel()
	broker, err := klamm.Start(t.Context(), klamm.Options{
		Topics: []klamm.Topic{{Name: "lines"}}, Config: map[string]string{"auto.create.topics.enable": "false"},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	c := &cluster{t, broker, map[string]int64{}}
	config := c.config()
	config.ClassicGroup = true
	expectError(t, c.run(wordCount(), config), "klamm topic create word-counts")
	c.write(1)
	b := streams.NewBuilder()
	streams.From[string, string](b, "lines").ToFunc(func(string, string) string { return "chosen" })
	expectError(t, c.run(b, config), "klamm topic create chosen")
	config.DeadLetterTopic = "dead"
	expectError(t, c.run(wordCount(), config), "klamm topic create dead")
}

// creator is a log that creates the topic for which an application says that it waits.
type creator struct{ *cluster }

func (c creator) Write(line []byte) (int, error) {
	if _, rest, waits := strings.Cut(string(line), `to="find topic `); waits {
		name, _, _ := strings.Cut(rest, `"`)
		if _, err := testclient.Connect(c.t, c.broker.Addr()).Admin.CreateTopic(c.t.Context(), 1, 1, nil, name); err != nil {
			c.t.Error(err)
		}
	}
	return len(line), nil
}

func TestTopicsMayAppearRightAfterTheStart(t *testing.T) {
	t.Parallel()
	broker, err := klamm.Start(t.Context(), klamm.Options{Config: map[string]string{"auto.create.topics.enable": "false"}})
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	c := &cluster{t, broker, map[string]int64{}}
	config := c.config()
	config.ClassicGroup, config.Logger = true, slog.New(slog.NewTextHandler(creator{c}, nil))
	if err := c.run(wordCount(), config); err != nil {
		t.Error(err)
	}
}

func TestMistakesInTheConfig(t *testing.T) {
	for want, config := range map[string]streams.Config{
		"Config.Brokers[1] is a URL":                   {Brokers: []string{"a:1", "PLAINTEXT://b:1"}},
		`Config.Brokers has the invalid address "a:1,`: {Brokers: []string{"a:1,b:1"}},
		`Config.Brokers has the invalid address ""`:    {Brokers: []string{""}},
		`Config.Brokers has the invalid address "a:x"`: {Brokers: []string{"a:x"}},
		"Config.DeadLetterTopic lines is an input":     {Brokers: []string{"a:1"}, DeadLetterTopic: "lines"},
		`dead-letter topic name "a b" is invalid`:      {Brokers: []string{"a:1"}, DeadLetterTopic: "a b"},
	} {
		config.ApplicationID = "app"
		_, err := streams.New(wordCount(), config)
		expectError(t, err, want)
	}
	if _, err := streams.New(wordCount(), streams.Config{ApplicationID: "app", Brokers: []string{"a", "b:1", "[::1]:1", "::1"}}); err != nil {
		t.Error(err)
	}
}

func TestAnUnusableStateDirIsExplained(t *testing.T) {
	c := startCluster(t)
	config := c.config()
	first := c.start(wordCount(), config)
	await(t, "the first instance runs", func() bool { return first.count("running") > 0 })
	config.Registerer = nil
	expectError(t, c.run(wordCount(), config), "another instance is using it")

	config.StateDir = filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(config.StateDir, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	expectError(t, c.run(wordCount(), config), "choose another StateDir")
}

func TestABoundedRunThatIsStoppedEarlyFails(t *testing.T) {
	c := startCluster(t)
	c.write(20)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	b := streams.NewBuilder()
	streams.From[string, string](b, "lines").Peek(func(string, string) { cancel() }).To("lines") // so the input never ends
	config := c.config()
	config.Bounded = true
	app, err := streams.New(b, config)
	if err != nil {
		t.Fatal(err)
	}
	if err := app.Run(ctx); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestAQueryNamesTheInstanceThatDoesNotAnswer(t *testing.T) {
	c := startCluster(t)
	first, second := c.start(countLines(), c.config()), c.start(countLines(), c.config())
	second.server.Close()
	var answer string
	await(t, "the first instance asks the second", func() bool {
		w := httptest.NewRecorder()
		first.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/state/s", nil))
		answer = w.Body.String()
		return strings.Contains(answer, second.url)
	})
	if strings.Contains(answer, "needs Config.Endpoint") {
		t.Errorf("both have an endpoint, but the answer is %s", answer)
	}
	if n := counter(t, first.config, "klamm_streams_dropped_records_total"); n != 0 {
		t.Errorf("the counter of dropped records starts at %v", n)
	}
}

func TestADeadLetterNamesTheTypeOfItsCause(t *testing.T) {
	b := streams.NewBuilder()
	streams.From[string, struct{}](b, "in").To("out")
	d := streamstest.New(t, b, streamstest.Options{DeadLetterTopic: "dead"})
	streamstest.NewTopic[string, string](d, "in").Pipe("", "garbage")
	if got := streamstest.NewTopic[string, string](d, "dead").Read()[0].Headers[0]; string(got.Value) != "*json.SyntaxError" {
		t.Errorf("%s is %s", got.Key, got.Value)
	}
}

// fatalRecorder keeps the message with which a test would have failed.
type fatalRecorder struct {
	testing.TB
	err error
}

func (r *fatalRecorder) Fatalf(format string, args ...any) {
	r.err = fmt.Errorf(format, args...)
	runtime.Goexit()
}

func TestPipingToATopicThatNothingReadsFails(t *testing.T) {
	r, ended := &fatalRecorder{TB: t}, make(chan struct{})
	go func() {
		defer close(ended)
		streamstest.NewTopic[string, string](streamstest.New(r, wordCount(), streamstest.Options{}), "line").Pipe("", "a")
	}()
	<-ended
	expectError(t, r.err, `the topology does not read topic "line"; it reads lines`)
}
