package engine

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/syntax"
)

const (
	connectTimeout  = time.Minute
	maxConnectBytes = 16 << 20
)

// Connect is the REST API of a Connect cluster.
type Connect struct {
	URL string
	// Client logs in as the session's user.
	Client *http.Client
}

// connectError is a refusal of the Connect worker.
type connectError struct {
	status  int
	Message string `json:"message"`
}

// Error has the worker's reason.
func (e *connectError) Error() string {
	return fmt.Sprintf("the Connect worker answers with status %d: %s", e.status, e.Message)
}

// Unwrap makes a refusal of the user an ErrForbidden.
func (e *connectError) Unwrap() error {
	if e.status == http.StatusForbidden || e.status == http.StatusUnauthorized {
		return ErrForbidden
	}

	return nil
}

func hasStatus(err error, status int) bool {
	refusal, ok := errors.AsType[*connectError](err)
	return ok && refusal.status == status
}

// connectorStatements passes the statements about connectors on to Connect.
type connectorStatements struct {
	*attempt
}

// callConnect sends a request to Connect. body and answer may be nil.
func (x *connectorStatements) callConnect(method, path string, body, answer any) error {
	if x.Connect.URL == "" {
		return errors.New("no Connect worker is configured; set ksql.connect.url for the SQL server, or use klamm connect")
	}
	ctx, cancel := context.WithTimeout(x.ctx, connectTimeout)
	defer cancel()
	var sent []byte
	if body != nil {
		sent, _ = json.Marshal(body) // it has only strings
	}
	r, err := http.NewRequestWithContext(ctx, method, strings.TrimRight(x.Connect.URL, "/")+path, bytes.NewReader(sent))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	resp, err := x.Connect.Client.Do(r)
	if err != nil {
		return fmt.Errorf("reach the Connect worker: %w; check ksql.connect.url", err)
	}
	defer resp.Body.Close()

	charged := budget.FromContext(ctx).Response("the answer of the Connect worker", resp.Body)
	decoder := json.NewDecoder(io.LimitReader(charged, maxConnectBytes))
	if resp.StatusCode >= http.StatusMultipleChoices {
		refusal := &connectError{resp.StatusCode, http.StatusText(resp.StatusCode)}
		_ = decoder.Decode(refusal) // the status says enough if the body is no JSON
		return refusal
	}
	if answer != nil {
		if err := decoder.Decode(answer); err != nil {
			return fmt.Errorf("read the answer of the Connect worker: %w; check ksql.connect.url", err)
		}
	}
	return nil
}

func connectorPath(name syntax.Name) string { return "/connectors/" + url.PathEscape(name.Value) }

// findConnector returns the name as the worker has it, or unchanged if the worker has no such connector. The standard dialect
// finds connectors as it finds topics. In ksqlDB's, a name is exact.
func (x *connectorStatements) findConnector(name syntax.Name) (syntax.Name, error) {
	if !x.planner.Standard || name.Quoted {
		return name, nil
	}

	var all []string
	if err := x.callConnect(http.MethodGet, "/connectors", nil, &all); err != nil {
		return name, fmt.Errorf("look for the connector %s: %w", name.Spelling, err)
	}

	switch found := name.Find(len(all), func(i int) string { return all[i] }); len(found) {
	case 0:
	case 1:
		name.Value = all[found[0]]
	default:
		return name, fmt.Errorf("%s may be the connector %s or %s; write its exact name in backticks",
			name.Spelling, all[found[0]], all[found[1]])
	}
	return name, nil
}

func (x *connectorStatements) createConnector(s *syntax.CreateConnector) (Result, error) {
	name, err := x.findConnector(s.Name)
	if err != nil {
		return nil, err
	}

	config := map[string]string{}
	for _, p := range s.With {
		config[p.Name.Spelling] = p.Value
	}
	if s.IfNotExists {
		if err := x.callConnect(http.MethodGet, connectorPath(name), nil, nil); err == nil {
			return unchanged("the connector %s exists already", name.Value)
		} else if !hasStatus(err, http.StatusNotFound) {
			return nil, err
		}
	}
	var info object
	if err := x.callConnect(http.MethodPost, "/connectors", object{"name": name.Value, "config": config}, &info); err != nil {
		return nil, fmt.Errorf("create the connector %s: %w", name.Value, err)
	}
	l := x.newListing("connector_info", "message")
	l.entity["statementText"] = "CREATE CONNECTOR " + syntax.Spell(name.Value) + " WITH (…);" // its properties may have passwords
	l.add("Created connector " + name.Value)
	return l.with("info", info)
}

func (x *connectorStatements) dropConnector(s *syntax.DropConnector) (Result, error) {
	name, err := x.findConnector(s.Name)
	if err != nil {
		return nil, err
	}

	if err := x.callConnect(http.MethodDelete, connectorPath(name), nil, nil); s.IfExists && hasStatus(err, http.StatusNotFound) {
		return unchanged("the connector %s does not exist", name.Value)
	} else if err != nil {
		return nil, fmt.Errorf("drop the connector %s: %w", name.Value, err)
	}
	l := x.newListing("drop_connector", "message")
	l.add("Dropped connector " + name.Value)
	return l.with("connectorName", name.Value)
}

type jobStatus struct {
	ID     *int   `json:"id,omitempty"`
	State  string `json:"state"`
	Worker string `json:"worker_id"`
	Trace  string `json:"trace,omitempty"`
}

type connectorStatus struct {
	Name      string      `json:"name"`
	Type      string      `json:"type"`
	Connector jobStatus   `json:"connector"`
	Tasks     []jobStatus `json:"tasks"`
}

type connectorInfo struct {
	Config struct {
		Class string `json:"connector.class"`
	} `json:"config"`
}

func (x *connectorStatements) showConnectors(only string) (Result, error) {
	var connectors map[string]struct {
		Status connectorStatus
		Info   connectorInfo
	}
	if err := x.callConnect(http.MethodGet, "/connectors?expand=status&expand=info", nil, &connectors); err != nil {
		return nil, err
	}
	l, entries := x.newListing("connector_list", "name", "type", "class", "state"), []object{}
	for _, name := range slices.Sorted(maps.Keys(connectors)) {
		status, class := connectors[name].Status, connectors[name].Info.Config.Class
		if only != "" && !strings.EqualFold(only, status.Type) {
			continue
		}
		running := len(slices.DeleteFunc(slices.Clone(status.Tasks), func(t jobStatus) bool { return t.State != "RUNNING" }))
		state := fmt.Sprintf("%s (%d/%d tasks RUNNING)", status.Connector.State, running, len(status.Tasks))
		l.add(name, strings.ToUpper(status.Type), class, state)
		entries = append(entries, object{"name": name, "type": status.Type, "className": class, "state": state})
	}
	return l.with("connectors", entries)
}

func (x *connectorStatements) showPlugins() (Result, error) {
	var plugins []struct{ Class, Type, Version string }
	if err := x.callConnect(http.MethodGet, "/connector-plugins", nil, &plugins); err != nil {
		return nil, err
	}
	l, entries := x.newListing("connector_plugins_list", "class", "type", "version"), []object{}
	for _, p := range plugins {
		l.add(p.Class, strings.ToUpper(p.Type), p.Version)
		entries = append(entries, object{"className": p.Class, "type": p.Type, "version": p.Version})
	}
	return l.with("connectorsPlugins", entries)
}

func (x *connectorStatements) describeConnector(name syntax.Name) (Result, error) {
	name, err := x.findConnector(name)
	if err != nil {
		return nil, err
	}

	var status connectorStatus
	var info connectorInfo
	err = x.callConnect(http.MethodGet, connectorPath(name)+"/status", nil, &status)
	if err == nil {
		err = x.callConnect(http.MethodGet, connectorPath(name), nil, &info)
	}
	if err != nil {
		return nil, fmt.Errorf("describe the connector %s: %w", name.Value, err)
	}
	var used map[string]struct{ Topics []string }
	_ = x.callConnect(http.MethodGet, connectorPath(name)+"/topics", nil, &used) // a worker may not track topics
	l := x.newListing("connector_description", "job", "state", "worker", "error")
	l.add(info.Config.Class, status.Connector.State, status.Connector.Worker, orNil(status.Connector.Trace))
	for i, t := range status.Tasks {
		l.add(fmt.Sprint("task ", i), t.State, t.Worker, orNil(t.Trace))
	}
	l.entity["connectorClass"], l.entity["sources"] = info.Config.Class, []object{}
	l.entity["topics"] = append([]string{}, used[name.Value].Topics...)
	return l.with("status", status)
}
