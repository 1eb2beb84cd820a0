package oracle

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"
)

// pushed turns the only query of a shape into a push query.
func pushed(shape func(*generator)) func(*generator) {
	return func(g *generator) {
		shape(g)
		g.step("push")

		last := len(g.statements) - 1
		_, query, _ := strings.Cut(strings.TrimSuffix(g.statements[last], ";"), ") AS ")
		if g.keyOf != nil {
			query = strings.Replace(query, "SELECT ", "SELECT WINDOWSTART AS ws, WINDOWEND AS we, ", 1)
		}
		if !strings.Contains(query, "EMIT FINAL") {
			query += " EMIT CHANGES"
		}

		g.statements, g.push = g.statements[:last], query+";"
	}
}

// subscribe sends the push query to a new process of a server, and again whenever it ends. Each answer replaces the result.
func (rd *reader) subscribe(in *instance) {
	rd.stop()

	ctx, cancel := context.WithCancel(context.Background())
	var reading sync.WaitGroup
	reading.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			err := rd.readPush(ctx, in.url())
			rd.r.journal.note(in.name, notice{warned, fmt.Sprint("the push query has ended: ", err)})
		}
	})

	rd.stop = sync.OnceFunc(func() {
		cancel()
		reading.Wait()
	})
}

// readPush returns why the answer to the push query has ended.
func (rd *reader) readPush(ctx context.Context, url string) error {
	body, err := json.Marshal(map[string]string{"sql": rd.r.push})
	if err != nil {
		return err
	}

	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/query-stream", bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Klamm-Events", "true")

	response, err := rd.r.web().Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()

	if response.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(response.Body)
		return errors.New(string(body))
	}

	lines := json.NewDecoder(response.Body)
	var header struct{ ColumnNames []string }
	if err := lines.Decode(&header); err != nil {
		return err
	}

	rd.mu.Lock()
	rd.records = nil
	rd.mu.Unlock()

	for {
		var line json.RawMessage
		if err := lines.Decode(&line); err != nil {
			return err
		}
		rd.addPushed(header.ColumnNames, line)
	}
}

func (rd *reader) addPushed(columns []string, line json.RawMessage) {
	var values []json.RawMessage
	var event struct{ Tombstone []json.RawMessage }
	if json.Unmarshal(line, &values) != nil && json.Unmarshal(line, &event) == nil {
		values = event.Tombstone
	}
	if values == nil {
		rd.r.journal.note("push", notice{warned, string(line)})
		return
	}

	named := map[string]any{}
	for i, v := range values {
		named[columns[i]] = v
	}

	var all struct {
		row
		K      string
		WS, WE int64
	}
	out := record{key: fmt.Sprintf("unreadable row %s", line), row: row{N: 1}}
	if convert(named, &all) == nil {
		out = record{key: all.K, row: all.row, deleted: event.Tombstone != nil}
	}
	if all.WE != 0 {
		out.key = windowKey(all.K, all.WS, all.WE)
	}
	rd.keep(out)
}

// convert fills the fields of a struct from a map, whatever the case of its names.
func convert(named map[string]any, to any) error {
	text, err := json.Marshal(named)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, to)
}
