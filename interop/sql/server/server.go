package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// server is a running klamm dev.
type server struct{ broker, registry, sql string }

// startServer returns a server that is ready. The caller must call stop.
func startServer(ctx context.Context, klamm string, port int) (s server, stop func(), err error) {
	s = server{fmt.Sprint("127.0.0.1:", port), fmt.Sprint("http://127.0.0.1:", port+1), fmt.Sprint("http://127.0.0.1:", port+2)}
	args := launcher.DevCommand(klamm, s.broker,
		"admin.listener=", "klamm.services=registry,sql", "klamm.registry.listeners="+s.registry, "klamm.sql.listeners="+s.sql,
		"group.streams.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"klamm.sql.auto.offset.reset=earliest", "klamm.sql.commit.interval.ms=10",
		"klamm.sql.cache.max.bytes.buffering=0", // the cases expect every update
	)

	dir, err := os.MkdirTemp("", "klamm-sql-")
	if err != nil {
		return s, nil, err
	}

	node := &launcher.Process{Args: append(args, "--ephemeral"), Log: filepath.Join(dir, "klamm.log")}
	stop = sync.OnceFunc(func() {
		node.Kill() // it has nothing to keep
		_ = os.RemoveAll(dir)
	})

	if err = node.Start(); err == nil {
		err = node.Await(ctx, node.Ready)
	}
	if err != nil {
		stop()
		return s, nil, fmt.Errorf("klamm dev has not started: %w", err)
	}

	context.AfterFunc(ctx, stop)
	return s, stop, nil
}

// refusal is an error that the SQL server has answered with.
type refusal struct {
	status  int
	Message string
}

func (r *refusal) Error() string { return fmt.Sprintf("status %d: %s", r.status, r.Message) }

// send returns the body of a successful answer. The caller must close it.
func send(ctx context.Context, method, url, accept string, body any) (io.ReadCloser, error) {
	text, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	r.Header, r.Close = http.Header{"Accept": {accept}, "Content-Type": {"application/json"}}, true
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		refused := &refusal{status: resp.StatusCode}
		if err := decode(resp.Body, refused); err != nil {
			return nil, err
		}
		return nil, refused
	}
	return resp.Body, nil
}

// call is send for a JSON answer.
func call(ctx context.Context, method, url string, body, answer any) error {
	text, err := send(ctx, method, url, "application/json", body)
	if err != nil {
		return err
	}
	return decode(text, answer)
}

// decode keeps the digits of numbers, and closes the body.
func decode(body io.ReadCloser, into any) error {
	defer body.Close()
	d := json.NewDecoder(body)
	d.UseNumber()
	return d.Decode(into)
}

// register adds a schema to the registry, with a certain id unless that is 0. It returns the id.
func (s server) register(ctx context.Context, subject string, format, schema json.RawMessage, id int, references []any) (int, error) {
	var name, text string
	if _ = json.Unmarshal(format, &name); name == "JSON_SR" {
		name = "JSON"
	}
	if json.Unmarshal(schema, &text) != nil || !strings.ContainsAny(text, "{;") {
		text = string(schema)
	}
	body := map[string]any{"schemaType": cmp.Or(name, "AVRO"), "schema": text, "references": references}
	setMode := func(mode string) error {
		return call(ctx, http.MethodPut, s.registry+"/mode/"+subject, map[string]string{"mode": mode}, new(any))
	}
	var answer struct{ ID int }
	var err error
	if id != 0 {
		body["id"], body["version"], err = id, 1, setMode("IMPORT")
	}
	err = cmp.Or(err, call(ctx, http.MethodPost, s.registry+"/subjects/"+subject+"/versions", body, &answer), setMode("READWRITE"))
	if err != nil {
		return 0, fmt.Errorf("register %s: %v", subject, err) // not a refusal of the SQL server
	}
	return answer.ID, nil
}
