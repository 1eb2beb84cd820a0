package storage

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/security/aws"
)

var orders = connect.TopicPartition{Topic: "orders"}

// The addresses of fakes, which no socket serves.
const (
	fakeS3URL   = "http://127.0.0.1:1"
	fakeHDFSURL = "webhdfs://127.0.0.1:1"
)

// onEachStore runs a test on both fakes, or on the real servers whose URLs are in KLAMM_TEST_STORES.
func onEachStore(t *testing.T, test func(t *testing.T, address string)) {
	addresses := strings.Fields(os.Getenv("KLAMM_TEST_STORES"))
	if len(addresses) == 0 {
		addresses = []string{fakeS3URL, fakeHDFSURL}
	}
	for _, address := range addresses {
		scheme, _, _ := strings.Cut(address, ":")
		t.Run(scheme, func(t *testing.T) { test(t, address) })
	}
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(q *http.Request) (*http.Response, error) { return f(q) }

// fixture is an empty directory in a store, and a sink that writes JSON there.
type fixture struct {
	t        testing.TB
	sink     Sink
	config   map[string]string
	rejected []error

	mu      sync.Mutex
	fake    http.Handler    // nil for a real server
	targets map[string]bool // the paths at which a task has tried to publish
}

func newFixture(t testing.TB, address string, pairs ...string) *fixture {
	f := &fixture{t: t, sink: HDFS(), targets: map[string]bool{}}
	f.config = map[string]string{
		"store.url": address, "topics.dir": rand.Text(), "flush.size": "3", "format.class": "JsonFormat", "klamm.hdfs.user": "klamm",
		"s3.bucket.name": "klamm", "s3.region": "us-east-1", keyAccessKey: "klamm", keySecretKey: "klamm-test",
	}
	f.set(pairs...)
	if strings.HasPrefix(address, "http") {
		f.sink = S3()
	}
	f.fake = map[string]http.Handler{fakeS3URL: newFakeS3(), fakeHDFSURL: newFakeHDFS()}[address]
	f.use(f.send)
	return f
}

func (f *fixture) set(pairs ...string) {
	for pair := range slices.Chunk(pairs, 2) {
		f.config[pair[0]] = pair[1]
	}
}

// use gives later tasks another network.
func (f *fixture) use(network roundTripper) {
	f.sink.transport = func(connect.Env) (http.RoundTripper, error) { return network, nil }
}

func (f *fixture) send(q *http.Request) (*http.Response, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if query := q.URL.Query(); query.Has("renameoptions") {
		f.targets[strings.TrimPrefix(query.Get("destination"), "/")] = true
	} else if query.Has("uploadId") && q.Method == http.MethodPost {
		f.targets[strings.TrimPrefix(q.URL.Path, "/klamm/")] = true
	}
	if f.fake == nil {
		return http.DefaultTransport.RoundTrip(q)
	}
	if q.Body == nil {
		q = q.Clone(q.Context())
		q.Body = http.NoBody
	}
	w := httptest.NewRecorder()
	f.fake.ServeHTTP(w, q)
	return w.Result(), nil
}

func (f *fixture) env() connect.Env {
	f.t.Helper()
	config, err := f.sink.Definition().Parse(f.config)
	if err != nil {
		f.t.Fatal(err)
	}
	return connect.Env{Name: "test", Config: config, Logger: slog.New(slog.DiscardHandler), CheckPath: func(string) error { return nil }}
}

// open returns a task that tolerates bad records, and has no partitions.
func (f *fixture) open() *task {
	f.t.Helper()
	opened, err := f.sink.newTask(connect.SinkEnv{Env: f.env(), Reject: func(_ connect.Record, reason error) error {
		f.rejected = append(f.rejected, reason)
		return nil
	}})
	if err != nil {
		f.t.Fatal(err)
	}
	return opened
}

// start returns a task that owns the first partition of orders.
func (f *fixture) start() *task {
	f.t.Helper()
	started := f.open()
	if _, err := started.Assign(f.t.Context(), []connect.TopicPartition{orders}); err != nil {
		f.t.Fatal(err)
	}
	return started
}

// write puts records and flushes. It returns the offset that may be committed.
func (f *fixture) write(to *task, records ...connect.Record) int64 {
	f.t.Helper()
	putErr := to.Put(f.t.Context(), records)
	stored, err := to.Flush(f.t.Context(), nil)
	if err := errors.Join(putErr, err); err != nil {
		f.t.Fatal(err)
	}
	return stored[orders]
}

// files returns what readers see, by the paths below topics.dir.
func (f *fixture) files() map[string]string {
	f.t.Helper()
	reader, err := f.sink.openStore(f.env(), newClient(roundTripper(f.send)))
	if err != nil {
		f.t.Fatal(err)
	}
	files := map[string]string{}
	for path := range f.targets {
		if data, err := readFile(f.t.Context(), reader, path); err == nil {
			files[strings.TrimPrefix(path, f.config["topics.dir"]+"/")] = string(data)
		} else if !errors.Is(err, fs.ErrNotExist) && !aws.HasCode(err, "NoSuchKey") {
			f.t.Fatal(err)
		}
	}
	return files
}

func readFile(ctx context.Context, from store, path string) ([]byte, error) {
	if s, ok := from.(s3Store); ok {
		data, _, err := s.client.Get(ctx, path)
		return data, err
	}
	return from.(hdfsStore).call(ctx, http.MethodGet, path, url.Values{"op": {"OPEN"}}, nil)
}

// lines returns the lines of all files, sorted.
func (f *fixture) lines() []string {
	return slices.Sorted(strings.FieldsSeq(strings.Join(slices.Collect(maps.Values(f.files())), "")))
}

func (f *fixture) wantPaths(want ...string) {
	f.t.Helper()
	if got := slices.Sorted(maps.Keys(f.files())); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		f.t.Fatalf("got the files %q, want %q", got, want)
	}
}

// record returns a record of the first partition of orders.
func record(offset int, value any) connect.Record {
	r := connect.Record{Topic: orders.Topic, Value: value, Origin: connect.Position{TopicPartition: orders, Offset: int64(offset)}}
	if s, ok := value.(*connect.Struct); ok {
		r.ValueSchema = s.Schema
	}
	return r
}

// numbered returns records with their offsets in the field n, and the field odd.
func numbered(from, to int) (records []connect.Record) {
	for n := from; n < to; n++ {
		records = append(records, record(n, map[string]any{"n": int64(n), "odd": n%2 == 1}))
	}
	return records
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got the error %v, want one with %q", err, text)
	}
}
