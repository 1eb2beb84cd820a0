package otlp

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/klamm/klamm/internal/process/budget"
)

// collectorBatch is the default of the Collector's batch processor.
const collectorBatch = 8192

// The records take 35 MiB, more than the budget. The resource follows them, which both encodings allow.
func TestTheCollectorsBatchIsStoredInPartsAndInOrder(t *testing.T) {
	command := strings.Repeat("x", 4000)
	var pairs, jsonPairs string
	for i := range 20 {
		pairs += wrap(9, wrap(1, fmt.Sprint("a", i))+wrap(2, wrap(1, "v")))
		jsonPairs += fmt.Sprintf(`,{"key":"a%d","value":{"stringValue":"v"}}`, i)
	}

	var spans, points strings.Builder
	for i := range collectorBatch {
		spans.WriteString(wrap(2, wrap(5, fmt.Sprint(i))+pairs))
		fmt.Fprintf(&points, `,{"asInt":%d,"attributes":[%s]}`, i, jsonPairs[1:])
	}
	traces := wrap(1, wrap(2, spans.String())+wrap(1, wrap(1, wrap(1, command))))
	metrics := `{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"gauge":{"dataPoints":[` + points.String()[1:] +
		`]}}]}],"resource":{"attributes":[{"key":"` + command + `"}]}}]}`

	for _, c := range []struct{ path, body, mediaType, mark string }{
		{"/v1/traces", traces, protobufType, `"name":"%d"`},
		{"/v1/metrics", metrics, jsonType, `"value":%d}`},
	} {
		synctest.Test(t, func(t *testing.T) {
			task := testTask(t)
			task.memory = budget.New(32 << 20)
			answer := post(task, c.path, zstdOf(c.body), "Content-Type", c.mediaType, "Content-Encoding", "zstd")

			count := 0
			for len(answer) == 0 {
				records, _ := task.Poll(t.Context())
				for _, r := range records {
					text := r.Value.(string)
					if !strings.Contains(text, fmt.Sprintf(c.mark, count)) || !strings.Contains(text, command) {
						t.Fatalf("record %d is %.400s", count, text)
					}
					count++
				}

				_ = task.Acknowledge(t.Context())
				synctest.Wait()
			}

			if w := <-answer; w.Code != http.StatusOK || count != collectorBatch || task.memory.Used() != 0 {
				t.Errorf("%s: %d %s, %d records, %d bytes charged", c.path, w.Code, w.Body, count, task.memory.Used())
			}
		})
	}
}

func TestASenderRetriesOnlyIfMemoryCanBecomeFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		task := testTask(t)
		task.memory = budget.New(4 << 20)
		log := func(size int) string { return strings.Replace(oneLog, `"a"`, `"`+strings.Repeat("a", size)+`"`, 1) }

		first := post(task, "/v1/logs", log(300_000))
		w := <-post(task, "/v1/logs", log(300_000))
		if w.Code != http.StatusServiceUnavailable || w.Header().Get("Retry-After") == "" || task.Unacknowledged() != 1 {
			t.Errorf("beside a request that waits for Kafka: %d %s", w.Code, w.Body)
		}
		commit(t, task)
		<-first

		retry := post(task, "/v1/logs", log(300_000))
		commit(t, task)
		if w := <-retry; w.Code != http.StatusOK {
			t.Errorf("the retry got %d %s", w.Code, w.Body)
		}

		w = <-post(task, "/v1/logs", log(4<<20))
		if w.Code != http.StatusRequestEntityTooLarge || !strings.Contains(w.Body.String(), "more memory") {
			t.Errorf("a request beyond the budget got %d %s", w.Code, w.Body)
		}
		if used := task.memory.Used(); used != 0 {
			t.Errorf("%d bytes are still charged", used)
		}
	})
}

func TestOddJSONKeepsItsRecords(t *testing.T) {
	body := "\ufeff" + ` {"resource_logs":[ {"resourceOther":1,"scopeLogs":[{"logRecords":null}, {"logRecords":` +
		`[{"eventName":"\u00e4` + "\xff" + `","body":null}],"log_records":[{"flags":"1"}]}]}]} `
	want := `otel-logs  {"event_name":"ä` + "\ufffd" + `","resource":{},"scope":{}}` + "\n" +
		`otel-logs  {"flags":1,"resource":{},"scope":{}}` + "\n"

	synctest.Test(t, func(t *testing.T) {
		task := testTask(t)
		post(task, "/v1/logs", body)
		if got := commit(t, task); got != want {
			t.Errorf("got %s", got)
		}
	})
}
