package streams_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/testing/guide"
	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/streamstest"
)

func TestTheGuideQuotesThisFile(t *testing.T) {
	guide.Quotes(t, "../docs/build/streams.md", "guide_test.go")
}

func countWords() *streams.Builder {
	b := streams.NewBuilder()
	lines := streams.From[string, string](b, "lines")
	words := streams.FlatMapValues(lines, strings.Fields)
	byWord := streams.GroupBy(words, func(_, word string) string { return word })
	byWord.Count(streams.As("counts"), streams.Cached(8)).ToStream().To("word-counts")
	return b
}

func runWordCount(ctx context.Context, brokers []string, stateDir string, mux *http.ServeMux) error {
	app, err := streams.New(countWords(), streams.Config{ApplicationID: "wordcount", Brokers: brokers, StateDir: stateDir})
	if err != nil {
		return err
	}
	mux.Handle("/", app.Handler())
	return app.Run(ctx)
}

func TestTheProgramOfTheGuideCountsAndAnswers(t *testing.T) {
	c := startCluster(t)
	c.write(3)
	mux := http.NewServeMux()
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- runWordCount(ctx, []string{c.broker.Addr()}, t.TempDir(), mux) }()
	for path, want := range map[string]string{
		"/state/counts/all": `[{"key":"all","value":3,"time":`, "/state": `["counts"]`, "/tasks": `"state":"running"`,
		"/topology": `"stores":["counts"]`, "/topology?format=text": "writes wordcount-counts-repartition",
	} {
		await(t, path+" has "+want, func() bool {
			w := httptest.NewRecorder()
			mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
			return strings.Contains(w.Body.String(), want)
		})
	}
	if stop(); <-ended != nil {
		t.Error("a stop is reported as an error")
	}
}

func TestWordCount(t *testing.T) {
	d := streamstest.New(t, countWords(), streamstest.Options{})
	lines := streamstest.NewTopic[string, string](d, "lines")
	lines.Pipe("", "to be or not")
	d.Crash()
	lines.Pipe("", "to be")
	counts := streamstest.NewTopic[string, int64](d, "word-counts").Read()
	if last := counts[len(counts)-1]; last.Key != "be" || last.Value != 2 {
		t.Errorf("the last update is %v", last)
	}
}

func firstPayments(b *streams.Builder) {
	seen := streams.NewStore[string, int64](b, "seen")
	payments := streams.From[string, string](b, "payments")
	streams.ProcessValues(payments, func(c *streams.Context[string, string]) streams.Processor[string, string] {
		store := seen.In(c)
		c.Schedule(time.Hour, streams.WallClock, func(now time.Time) error {
			for id, at := range store.All() {
				if now.Sub(time.Unix(at, 0)) > 24*time.Hour {
					store.Delete(id)
				}
			}
			return nil
		})
		return func(r streams.Record[string, string]) error {
			if _, repeated := store.Get(r.Key); !repeated {
				store.Put(r.Key, c.Now().Unix())
				c.Forward(r)
			}
			return nil
		}
	}, streams.Stores(seen)).To("first-payments")
}

func TestTheProcessorOfTheGuideForgetsAfterADay(t *testing.T) {
	b := streams.NewBuilder()
	firstPayments(b)
	d := streamstest.New(t, b, streamstest.Options{})
	payments := streamstest.NewTopic[string, string](d, "payments")
	payments.Pipe("a", "1")
	payments.Pipe("a", "2")
	d.Advance(25 * time.Hour)
	payments.Pipe("a", "3")
	expect(t, streamstest.NewTopic[string, string](d, "first-payments"), "a=1@0 a=3@90000000")
}

func pricedItems(b *streams.Builder, items streams.Stream[string, string]) {
	prices := streams.FromGlobalTable[string, float64](b, "prices")
	streams.ProcessValues(items, func(c *streams.Context[string, string]) streams.Processor[string, string] {
		return func(r streams.Record[string, string]) error {
			if _, found := prices.In(c).Get(r.Value); !found {
				return fmt.Errorf("%s has no price", r.Value)
			}
			c.Forward(r)
			return nil
		}
	}, streams.Tables(prices)).To("priced-items")
}

func TestTheProcessorOfTheGuideReadsPrices(t *testing.T) {
	b := streams.NewBuilder()
	pricedItems(b, from(b, "items"))
	d := streamstest.New(t, b, streamstest.Options{SkipBadRecords: true})
	streamstest.NewTopic[string, float64](d, "prices").Pipe("tea", 2)
	play(d, "items a=milk@1")
	play(d, "items b=tea@2")
	expect(t, streamstest.NewTopic[string, string](d, "priced-items"), "b=tea@2")
}

func countOf(ctx context.Context, app streams.Queryable, word string) (int64, error) {
	counts, err := streams.NewView[string, int64](app, "counts")
	if err != nil {
		return 0, err
	}
	if err := counts.Wait(ctx); err != nil {
		return 0, err
	}
	n, _, err := counts.Get(ctx, word)
	return n, err
}

func TestTheViewOfTheGuideReadsACount(t *testing.T) {
	d := streamstest.New(t, countWords(), streamstest.Options{})
	streamstest.NewTopic[string, string](d, "lines").Pipe("", "to be or not to be")
	if n, err := countOf(t.Context(), d, "be"); n != 2 || err != nil {
		t.Errorf("got %d, %v", n, err)
	}
}

// A bounded application processes what its topics hold, and ends.
func Example() {
	ctx := context.Background()
	broker, err := klamm.Start(ctx, klamm.Options{Topics: []klamm.Topic{{Name: "lines"}}})
	if err != nil {
		log.Fatal(err)
	}
	defer broker.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "lines", Value: []byte("to be or not to be")}).FirstErr(); err != nil {
		log.Fatal(err)
	}

	b := streams.NewBuilder()
	words := streams.FlatMapValues(streams.From[string, string](b, "lines"), strings.Fields)
	counts := streams.GroupBy(words, func(_, word string) string { return word }).Count(streams.As("counts"))
	counts.ToStream().Peek(func(word string, n int64) { fmt.Println(word, n) })

	app, err := streams.New(b, streams.Config{
		ApplicationID: "example", Brokers: []string{broker.Addr()}, InMemory: true, Bounded: true, ClassicGroup: true,
		Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		log.Fatal(err)
	}
	if err := app.Run(ctx); err != nil {
		log.Fatal(err)
	}
	// Output:
	// to 1
	// be 1
	// or 1
	// not 1
	// to 2
	// be 2
}
