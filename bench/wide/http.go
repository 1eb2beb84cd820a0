package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/coder/websocket"
)

// maxBodyBytes is about the size of a request with many records.
const maxBodyBytes = 1 << 20

var httpRows = []row{
	{
		name: "rest/produce-lines",
		ours: postRecords("/topics/$new", "application/x-ndjson", envelope{record: "%s\n"}),
		peer: kcatProduces,
	},
	{
		name: "rest/produce-list",
		ours: postRecords("/topics/$new", "application/vnd.kafka.json.v2+json",
			envelope{start: `{"records":[`, record: `{"value":%s}`, separator: ",", end: "]}"}),
		peer: kcatProduces,
	},
	{
		name: "rest/produce-v3", maxRecords: 100_000,
		ours: postRecords("/v3/clusters/$cluster/topics/$new/records", "application/json",
			envelope{record: `{"value":{"type":"JSON","data":%s}}` + "\n"}),
		peer: kcatProduces,
	},
	{
		name: "rest/consumer",
		ours: pollRecords,
		peer: kcatConsumesJSON,
	},
	{
		name: "rest/events",
		ours: download(restPort, "/topics/$topic/events?from=start&limit=$records", asEvents(inField("value", asLines)), sameLines),
		peer: kcatConsumesJSON,
	},
	{
		name: "rest/socket",
		ours: readSocket,
		peer: kcatConsumesJSON,
	},
	{
		name: "rest/key",
		ours: download(restPort, "/topics/$topic/keys/$lastKey", inField("value", asLines), lastLine),
		peer: grepsLastKey,
	},
	{
		name: "console/export",
		ours: download(consolePort, "/api/v1/records/export?topic=$topic", inField("value", asLines), sameLines),
		peer: kcatConsumesJSON,
	},
	{
		name: "console/export-csv",
		ours: download(consolePort, "/api/v1/records/export?topic=$topic&csv", inColumn("value", asLines), sameLines),
		peer: kcatConsumesJSON,
	},
	{
		name: "console/search",
		ours: download(consolePort, "/api/v1/records/export?topic=$topic&text=%22quantity%22:7,", inField("value", asLines), nil),
		peer: peer{"grep on the file", command("grep -F "+grepText+" $lines", prints(asLines, nil))},
	},
	{
		name: "ksql/query-stream",
		ours: queryStream,
		peer: duckDBQuery(filterQuery),
	},
	{
		name: "ksql/inserts-stream", maxRecords: maxInserts,
		ours: insertsStream,
		peer: kcatProduces,
	},
}

// envelope is the text around the records in a request. The record is a format with one verb.
type envelope struct{ start, record, separator, end string }

// wrap divides lines into the bodies of requests.
func (e envelope) wrap(lines []byte) (bodies [][]byte) {
	var body []byte
	for line := range bytes.Lines(lines) {
		if len(body) >= maxBodyBytes {
			bodies, body = append(bodies, append(body, e.end...)), nil
		}

		if body == nil {
			body = append(body, e.start...)
		} else {
			body = append(body, e.separator...)
		}
		body = fmt.Appendf(body, e.record, bytes.TrimSuffix(line, []byte("\n")))
	}

	return append(bodies, append(body, e.end...))
}

// preparePosts returns a function that sends lines, one request at a time.
func (t *trial) preparePosts(url, contentType string, e envelope, lines []byte) (run func()) {
	url = t.expand(url)
	bodies := e.wrap(lines)

	return func() {
		for _, body := range bodies {
			t.call("POST", url, contentType, body)
		}
	}
}

func postRecords(path, contentType string, e envelope) func(*trial) {
	return func(t *trial) {
		t.measure(t.preparePosts(url(restPort)+path, contentType, e, t.readFile(t.fixture("lines"))))
		writes(asLines, sameLines)(t)
	}
}

func download(offset int, path string, f format, want expectation) func(*trial) {
	return func(t *trial) { command("curl -sS --fail-with-body --noproxy *", prints(f, want), url(offset)+path)(t) }
}

func pollRecords(t *trial) {
	const contentType = "application/vnd.kafka.v2+json"

	group := url(restPort) + "/consumers/" + t.name
	instance := group + "/instances/only"
	subscription := t.expand(`{"topics":["$topic"]}`)

	var records []byte
	t.measure(func() {
		t.call("POST", group, contentType, []byte(`{"name":"only","format":"auto","auto.offset.reset":"earliest"}`))
		t.cleanUp(func() { t.call("DELETE", instance, contentType, nil) })
		t.call("POST", instance+"/subscription", contentType, []byte(subscription))

		for count := 0; count < t.records; {
			response := t.call("GET", instance+"/records", contentType, nil)
			records = append(records, response...)
			count += bytes.Count(response, []byte(`"offset":`))
		}
	})

	t.expect(records, inField("value", asLines), sameLines)
}

func readSocket(t *trial) {
	address := t.expand(url(restPort) + "/topics/$topic/socket?from=start")

	var records bytes.Buffer
	t.measure(func() {
		socket, _, err := websocket.Dial(t.ctx, address, nil)
		t.must(err)
		defer socket.CloseNow()

		// A context for each message would cost more than the message.
		defer context.AfterFunc(t.ctx, func() { _ = socket.CloseNow() })()

		for range 1 + t.records {
			_, message, err := socket.Reader(context.Background())
			t.must(err)

			_, err = records.ReadFrom(message)
			t.must(err)
		}
	})

	_, afterReady, _ := bytes.Cut(records.Bytes(), []byte("}"))
	t.expect(afterReady, inField("value", asLines), sameLines)
}

func queryStream(t *trial) {
	request := fmt.Appendf(nil, `{"sql":%q}`, t.expand(filterQuery+";"))

	var response []byte
	t.measure(func() { response = t.call("POST", url(sqlPort)+"/query-stream", "application/json", request) })

	// A line with the columns precedes the rows. Without their brackets, these rows are CSV.
	_, rows, _ := bytes.Cut(response, []byte("\n"))
	rows = bytes.ReplaceAll(bytes.ReplaceAll(rows, []byte("["), nil), []byte("]"), nil)
	t.expect(append([]byte("id,customer,amount\n"), rows...), asCSV, nil)
}

func insertsStream(t *trial) {
	t.declareStream(t.name, "$new")
	t.runDuckDB(*python, "COPY (SELECT "+joinColumns(t.scalars(), columnName)+" FROM read_ndjson('$lines')) TO '$dir/rows.json'")

	e := envelope{start: t.expand(`{"target":"$name"}`) + "\n", record: "%s\n"}
	t.measure(t.preparePosts(url(sqlPort)+"/inserts-stream", "application/json", e, t.readFile(t.expand("$dir/rows.json"))))
	writes(asJSON, sameScalars)(t)
}

// call returns the body of a successful response.
func (t *trial) call(method, url, contentType string, body []byte) []byte {
	response, err := t.request(method, url, contentType, body)
	t.must(err)
	return response
}

func (t *trial) request(method, url, contentType string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(t.ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", contentType)

	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	data, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s: %.500s", method, url, response.Status, data)
	}
	return data, err
}
