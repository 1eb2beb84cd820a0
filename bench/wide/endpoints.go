package main

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
)

// maxRequests limits the records of a job that makes a request for each.
const maxRequests = 5000

var endpointRows = []row{
	{
		name: "http/single", maxRecords: maxRequests,
		ours: httpSink(),
		peer: peer{"Go's client, a request for each", postEach},
	},
	{
		name: "http/batches",
		ours: httpSink("batch.max.size=1000", "batch.separator=\n"),
		peer: kcatConsumes,
	},
	{
		name: "search/bulk",
		ours: searchSink,
		peer: duckDBToJSON,
	},
}

// inbox collects the records that another system has received. Its methods may run concurrently.
type inbox struct {
	mu    sync.Mutex // guards the other fields
	lines []byte
	count int
}

func (b *inbox) add(record []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.lines = append(append(b.lines, bytes.TrimSuffix(record, []byte("\n"))...), '\n')
	b.count++
}

func (b *inbox) contents() (lines []byte, count int) {
	b.mu.Lock()
	defer b.mu.Unlock()

	return b.lines, b.count
}

// filled returns a function that reports whether an inbox has as many records as the input.
func (t *trial) filled(b *inbox) func() bool {
	return func() bool {
		_, count := b.contents()
		return count >= t.records
	}
}

func (t *trial) checkInbox(b *inbox, f format, want expectation) {
	lines, _ := b.contents()
	t.expect(lines, f, want)
}

func httpSink(settings ...string) func(*trial) {
	return func(t *trial) {
		received := t.receiveLines()
		t.measureConnector(t.filled(received), with(with(plainText, settings...),
			"connector.class=io.confluent.connect.http.HttpSinkConnector", "http.api.url="+url(listenerPort), "topics=$topic")...)
		t.checkInbox(received, asLines, sameLines)
	}
}

func postEach(t *trial) {
	received, lines := t.receiveLines(), t.readFile(t.fixture("lines"))
	t.measure(func() {
		for line := range bytes.Lines(lines) {
			t.call("POST", url(listenerPort), "application/json", line)
		}
	})
	t.checkInbox(received, asLines, sameLines)
}

func (t *trial) receiveLines() *inbox {
	received := new(inbox)
	t.serve(func(_ string, body []byte) string {
		for line := range bytes.Lines(body) {
			received.add(line)
		}
		return ""
	})
	return received
}

// searchSink writes to a server that only accepts bulk requests, because Elasticsearch's own work would hide the sink's.
func searchSink(t *trial) {
	received := new(inbox)
	t.serve(func(path string, body []byte) string {
		if path != "/_bulk" {
			return "{}"
		}

		// Each document follows a line with its action.
		count := 0
		for line := range bytes.Lines(body) {
			if count%2 == 1 {
				received.add(line)
			}
			count++
		}
		return `{"items":[` + strings.Repeat(`,{"index":{"status":201}}`, count/2)[1:] + "]}"
	})

	t.measureConnector(t.filled(received), with(plainJSON,
		"connector.class=ElasticsearchSink", "connection.url="+url(listenerPort), "topics=$topic", "key.ignore=true")...)
	t.checkInbox(received, asJSON, sameFields)
}

// serve answers requests on the listener's port until the trial ends.
func (t *trial) serve(answer func(path string, body []byte) string) {
	t.await(func() bool { return !isListening(listenerPort) }) // an earlier trial's source may still be stopping

	listener, err := net.Listen("tcp", address(listenerPort))
	t.must(err)

	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the check finds what is missing
		_, _ = io.WriteString(w, answer(r.URL.Path, body))
	})}

	t.background(func(ctx context.Context) {
		context.AfterFunc(ctx, func() { server.Close() })
		_ = server.Serve(listener) // it always ends with an error
	})
}
