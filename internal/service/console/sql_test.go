package console

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/klamm/klamm/internal/service/sqlclient"
)

func TestReadOnlyModeSendsOnlyStatementsThatRead(t *testing.T) {
	var received atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "SHOW TYPES") {
			io.WriteString(w, `[{"table":{"columns":[{"name":"name"}],"rows":[["ADDRESS"]]}}]`)
		} else if received.Add(1); r.URL.Path == "/ksql" {
			io.WriteString(w, "[]")
		}
	}))
	defer server.Close()
	for script, want := range map[string]int32{
		"SELECT 'DROP STREAM s' AS a; SHOW STREAMS; DESCRIBE s; PRINT t": 4,
		"EXPLAIN CREATE STREAM s AS SELECT * FROM t":                     1,
		"SELECT CAST(NULL AS address) FROM t":                            1,
		"SET 'auto.offset.reset' = 'earliest'; SELECT 1":                 1,
		"SELECT 1; DROP STREAM s; SELECT 2":                              1,
		"/* SELECT */ insert into s values (1)":                          0,
		"DEFINE verb = 'DROP'; ${verb} STREAM s":                         0,
		"CREATE STREAM s AS SELECT * FROM t":                             0,
		"ALTER SYSTEM 'auto.offset.reset' = 'earliest'":                  0,
		"PAUSE ALL":             0,
		"RUN SCRIPT 'a.sql'":    0,
		"DROP CONNECTOR c":      0,
		"A NEWER SERVER'S VERB": 0,
	} {
		received.Store(0)
		body, _ := json.Marshal(map[string]string{"sql": script})
		result, err := runScript(serviceRequest(t, Options{SQLURL: server.URL, ReadOnly: true}, "", string(body)))
		if err == nil {
			err = result.(events)(t.Context(), func(string, any) error { return nil })
		}
		if got := received.Load(); got != want || want == 0 && err == nil {
			t.Errorf("%s: the server got %d statements, not %d; error %v", script, got, want, err)
		}
	}
}

func TestResultsAreBounded(t *testing.T) {
	var batches []resultBatch
	newResult := func() *sqlResult {
		return newSQLResult(func(_ string, v any) error {
			if batch, ok := v.(resultBatch); ok {
				batches = append(batches, batch)
			}
			return nil
		}, nil)
	}
	fill := func(r *sqlResult, n int) (err error) {
		for i := 0; i < n && err == nil; i++ {
			err = r.Row(sqlclient.Row{Cells: []json.RawMessage{[]byte(strconv.Itoa(i))}})
		}
		r.sendBatch()
		return err
	}
	live := newResult()
	live.Begin(nil, true)
	if err := fill(live, maxLiveRows+5); err != nil || len(batches[0].Rows) != maxLiveRows || batches[0].Skipped != 5 || batches[0].Rows[0].Cells[0] != "5" {
		t.Errorf("a live result has %d rows and skips %d; error %v", len(batches[0].Rows), batches[0].Skipped, err)
	}
	if err := fill(newResult(), maxResultRows+1); err != errResultFull || len(batches[1].Rows) != maxResultRows {
		t.Errorf("a result has %d rows; error %v", len(batches[1].Rows), err)
	}
}
