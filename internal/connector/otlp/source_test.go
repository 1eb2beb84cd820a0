package otlp

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/klamm/klamm/connect/connecttest"
	"github.com/klamm/klamm/internal/connector/intake"
	"github.com/klamm/klamm/internal/testing/mutate"
)

const oneLog = `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"stringValue":"a"}}]}]}]}`

func testTask(t *testing.T, lines ...string) *task {
	task := newTask(connecttest.SourceEnv(t, Source{}, connecttest.Config(lines...)).Env)
	t.Cleanup(func() { _ = task.Close() })
	return task
}

// post handles a request in a bubble until it has its answer or waits for a commit. headers are pairs of a name and a value.
func post(task *task, path, body string, headers ...string) <-chan *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(task.ctx, http.MethodPost, path, strings.NewReader(body))
	r.Header.Set("Content-Type", jsonType)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}

	answer := make(chan *httptest.ResponseRecorder, 1)
	go func() {
		w := httptest.NewRecorder()
		task.ServeHTTP(w, r)
		answer <- w
	}()
	synctest.Wait()
	return answer
}

// commit returns a line for each record of the next batch.
func commit(t *testing.T, task *task) (lines string) {
	records, err := task.Poll(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	for _, r := range records {
		key, _ := r.Key.(string)
		lines += r.Topic + " " + key + " " + r.Value.(string) + "\n"
	}
	_ = task.Acknowledge(t.Context())
	return lines
}

func read(t testing.TB, name string) string {
	data, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func gzipped(text string) string {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = io.WriteString(w, text) // a buffer cannot fail
	_ = w.Close()
	return out.String()
}

// zstdOf compresses as the Collector does.
func zstdOf(text string) string {
	var out bytes.Buffer
	w, _ := zstd.NewWriter(&out, zstd.WithEncoderConcurrency(1)) // the option is valid
	_, _ = io.WriteString(w, text)
	_ = w.Close()
	return out.String()
}

func wrap(number protowire.Number, data string) string {
	return string(appendString(nil, number, data))
}

// The .pb files hold the requests of the .json files, as the package opentelemetry-proto for Python encodes them.
func TestBothEncodingsGiveTheSameRecords(t *testing.T) {
	for _, name := range []string{"logs", "metrics", "traces"} {
		synctest.Test(t, func(t *testing.T) {
			task := testTask(t)
			for _, request := range [][]string{
				{read(t, name+".json")},
				{read(t, name+".pb"), "Content-Type", protobufType},
				{gzipped(read(t, name+".pb")), "Content-Type", protobufType, "Content-Encoding", "gzip"},
				{zstdOf(read(t, name+".pb")), "Content-Type", protobufType, "Content-Encoding", "zstd"},
			} {
				answer := post(task, "/v1/"+name, request[0], request[1:]...)
				if got := commit(t, task); got != read(t, name+".txt") {
					t.Errorf("%s %q: got\n%s", name, request[1:], got)
				}
				if w := <-answer; w.Code != http.StatusOK {
					t.Errorf("%s: got %d %s", name, w.Code, w.Body)
				}
			}
		})
	}
}

func TestARequestIsAnsweredOnlyAfterItsCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		task := testTask(t)
		first := post(task, "/v1/logs", oneLog)
		if _, err := task.Poll(t.Context()); err != nil {
			t.Fatal(err)
		}
		second := post(task, "/v1/logs", oneLog)
		if len(first) > 0 {
			t.Fatal("answered before the commit")
		}

		_ = task.Acknowledge(t.Context())
		_ = task.Close()
		if w := <-first; w.Code != http.StatusOK || w.Body.String() != "{}" {
			t.Errorf("the stored request got %d %s", w.Code, w.Body)
		}
		if w := <-second; w.Code != http.StatusServiceUnavailable || w.Header().Get("Retry-After") == "" {
			t.Errorf("the other request got %d %s", w.Code, w.Body)
		}
	})
}

func TestARecordThatKafkaWouldRefuseIsRejectedAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		task := testTask(t, "max.record.bytes=100")
		large := `{"eventName":"` + strings.Repeat("x", 100) + `"}`
		answer := post(task, "/v1/logs", strings.Replace(oneLog, `{"body"`, large+`,{"body"`, 1))

		if got := commit(t, task); got != `otel-logs  {"body":"a","resource":{},"scope":{}}`+"\n" {
			t.Errorf("got %s", got)
		}
		if w := <-answer; w.Code != http.StatusOK || !strings.Contains(w.Body.String(), `"rejectedLogRecords":"1"`) {
			t.Errorf("got %d %s", w.Code, w.Body)
		}
	})
}

func TestABadRequestGetsItsReasonAndStoresNothing(t *testing.T) {
	logs := func(records string) string { return wrap(1, wrap(2, records)) }
	largeScope := wrap(1, wrap(1, strings.Repeat("x", 1<<20)))
	deep := strings.Repeat(`{"arrayValue":{"values":[`, 60)
	protobuf := []string{"Content-Type", protobufType}

	for _, c := range []struct {
		path, body string
		headers    []string
		status     int
		reason     string
	}{
		{"/v1/logs", "{}", nil, 200, "{}"},
		{"/v1/logs", oneLog, []string{"Authorization", "Bearer other"}, 401, "token"},
		{"/v1/logs", oneLog, []string{"Origin", "https://example.com"}, 403, "web pages"},
		{"/logs", oneLog, nil, 404, "/v1/logs"},
		{"/v1/logs", oneLog, []string{"Content-Type", "text/plain"}, 415, "Content-Type"},
		{"/v1/logs", oneLog, []string{"Content-Encoding", "br"}, 415, "Content-Encoding"},
		{"/v1/logs", oneLog, []string{"Content-Encoding", "gzip"}, 400, "invalid header"},
		{"/v1/logs", oneLog[:len(oneLog)-1], nil, 400, "EOF"},
		{"/v1/logs", oneLog + oneLog, nil, 400, "text follows"},
		{"/v1/traces", oneLog, nil, 400, "resourceLogs: it belongs to another path"},
		{"/v1/logs", strings.Replace(oneLog, "stringValue", "intValue", 1), nil, 400, "body: intValue"},
		{"/v1/logs", strings.Replace(oneLog, `"body":`, `"body":`+deep, 1), nil, 400, "nests"},
		{"/v1/logs", "\x0a\x05", protobuf, 400, "unexpected EOF"},
		{"/v1/traces", read(t, "logs.pb"), protobuf, 400, "wire type"},
		{"/v1/logs", gzipped(strings.Repeat(" ", maxBodyBytes+1)), []string{"Content-Encoding", "gzip"}, 413, "64 MiB"},
		{"/v1/logs", logs(wrap(2, strings.Repeat(wrap(6, ""), maxValues+1))), protobuf, 413, "values"},
		{"/v1/logs", logs(largeScope + strings.Repeat(wrap(2, ""), 257)), protobuf, 413, "256 MiB"},
		{"/v1/logs", logs(strings.Repeat(wrap(2, ""), 40_000) + wrap(2, "\x0a\x05")), protobuf, 400, "unexpected EOF"},
		{"/v1/logs", oneLog, []string{"Content-Encoding", "zstd"}, 400, "magic number"},
		{"/v1/logs", zstdOf(strings.Repeat(" ", maxBodyBytes+1)), []string{"Content-Encoding", "zstd"}, 413, "64 MiB"},
	} {
		synctest.Test(t, func(t *testing.T) {
			task := testTask(t, "bearer.token=secret")
			w := <-post(task, c.path, c.body, append([]string{"Authorization", "Bearer secret"}, c.headers...)...)
			if w.Code != c.status || !strings.Contains(w.Body.String(), c.reason) || task.Unacknowledged() > 0 {
				t.Errorf("got %d %s, want %d %s", w.Code, w.Body, c.status, c.reason)
			}
		})
	}
}

func TestTheTaskServesItsListener(t *testing.T) {
	env := connecttest.SourceEnv(t, Source{}, connecttest.Config("listeners=http://localhost:0"))
	opened, err := Source{}.OpenSource(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()

	answer, err := http.Post("http://"+opened.(*task).addresses[0].String()+"/v1/logs", jsonType, strings.NewReader("{}"))
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		t.Errorf("got %s", answer.Status)
	}
}

func FuzzRequest(f *testing.F) {
	for _, name := range []string{"logs", "metrics", "traces"} {
		mutate.Add(f, 50, []byte(read(f, name+".json")))
		mutate.Add(f, 50, []byte(read(f, name+".pb")))
	}
	signals := newSignals()

	f.Fuzz(func(t *testing.T, data []byte) {
		for _, s := range signals {
			for _, mediaType := range []string{jsonType, protobufType} {
				_, _ = parseRequest(data, mediaType, s, nil, func(_ string, value object) error {
					if text := intake.JSON(value); minJSONBytes(value) > len(text) {
						t.Errorf("%s has less than %d bytes", text, minJSONBytes(value))
					}
					return nil
				})
			}
		}
	})
}
