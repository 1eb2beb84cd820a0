package connectclient

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// KeyClass is the key that names a connector's plugin.
const KeyClass = "connector.class"

// Connector is a connector's configuration and status. Those of Java's workers have their secrets; see Client.Mask.
type Connector struct {
	Info   herder.Info
	Status herder.Status
}

// Summary is a connector in a list.
type Summary struct {
	Name    string      `json:"name"`
	Type    string      `json:"type"`
	State   store.State `json:"state"`
	Tasks   int         `json:"tasks"`
	Running int         `json:"running"`
	Failed  int         `json:"failed"`
	Class   string      `json:"class"`
	// Retrying counts the running tasks that wait for an outage to end.
	Retrying int `json:"retrying"`
	// Warnings counts the warnings of the connector and its tasks.
	Warnings int `json:"warnings"`
	// Waiting is the progress of the first task that has nothing to read, such as "waiting for the file a.log, which does not exist".
	Waiting string `json:"waiting,omitempty"`
	// Error is the first error of the connector or a task.
	Error string `json:"error"`
	// Overall is State, except for a running connector with failed tasks: FAILED if all have failed, and otherwise DEGRADED.
	Overall string `json:"overall_state"`
	// Runtime is java if Klamm runs the connector on Java's worker, and otherwise empty.
	Runtime string `json:"runtime,omitempty"`
}

// Summary counts the tasks of a connector by their states.
func (c Connector) Summary() Summary {
	s, class := c.Status, c.Info.Config[KeyClass]
	row := Summary{Name: s.Name, Type: s.Type, State: s.Connector.State, Tasks: len(s.Tasks), Class: class, Error: s.Connector.Trace}
	row.Runtime = s.Runtime
	row.Warnings = len(s.Connector.Warnings)
	for _, task := range s.Tasks {
		row.Error = cmp.Or(row.Error, task.Trace)
		row.Warnings += len(task.Warnings)
		if strings.HasPrefix(task.Progress.Step, "waiting for ") {
			row.Waiting = cmp.Or(row.Waiting, task.Progress.Step)
		}

		switch task.State {
		case store.StateFailed:
			row.Failed++
		case store.StateRunning:
			row.Running++
			if task.Trace != "" {
				row.Retrying++
			}
		}
	}

	switch {
	case row.State != store.StateRunning || row.Failed == 0:
		row.Overall = string(row.State)
	case row.Failed == row.Tasks:
		row.Overall = string(store.StateFailed)
	default:
		row.Overall = "DEGRADED"
	}
	return row
}

// Names returns the names of the connectors.
func (c *Client) Names(ctx context.Context) (names []string, err error) {
	err = c.Call(ctx, http.MethodGet, "/connectors", nil, &names)
	return names, err
}

// List returns all connectors, sorted by name.
func (c *Client) List(ctx context.Context) ([]Connector, error) {
	var all map[string]Connector
	err := c.Call(ctx, http.MethodGet, "/connectors?expand=status&expand=info", nil, &all)
	return client.Map(slices.Sorted(maps.Keys(all)), func(name string) Connector {
		found := all[name]
		found.Status.Name = name // a new connector may have no status yet
		return found
	}), err
}

// Info returns the configuration of a connector.
func (c *Client) Info(ctx context.Context, name string) (info herder.Info, err error) {
	err = c.Call(ctx, http.MethodGet, Path(name), nil, &info)
	return info, err
}

// Status returns the states of a connector and its tasks.
func (c *Client) Status(ctx context.Context, name string) (status herder.Status, err error) {
	err = c.Call(ctx, http.MethodGet, Path(name)+"/status", nil, &status)
	return status, err
}

// Topics returns the sorted topics that a connector has used.
func (c *Client) Topics(ctx context.Context, name string) ([]string, error) {
	var used map[string]struct{ Topics []string }
	err := c.Call(ctx, http.MethodGet, Path(name)+"/topics", nil, &used)
	return slices.Sorted(slices.Values(used[name].Topics)), err
}

// Create adds a connector.
func (c *Client) Create(ctx context.Context, creation spec.Creation) error {
	if err := auth.CheckName("connector", creation.Name); err != nil {
		return failure.Invalid("%v", err)
	}

	return c.Call(ctx, http.MethodPost, "/connectors", creation, nil)
}

// Replace gives a connector another configuration.
func (c *Client) Replace(ctx context.Context, name string, config spec.Values) error {
	return c.Call(ctx, http.MethodPut, Path(name)+"/config", config, nil)
}

// SetTarget asks a connector to pause, resume or stop. verb is one of these words.
func (c *Client) SetTarget(ctx context.Context, name, verb string) error {
	return c.Call(ctx, http.MethodPut, Path(name)+"/"+verb, nil, nil)
}

// Restart restarts a connector and its tasks, or only those that have failed.
func (c *Client) Restart(ctx context.Context, name string, onlyFailed bool) error {
	return c.Call(ctx, http.MethodPost, fmt.Sprintf("%s/restart?includeTasks=true&onlyFailed=%t", Path(name), onlyFailed), nil, nil)
}

// RestartTask restarts one task.
func (c *Client) RestartTask(ctx context.Context, name string, task uint) error {
	return c.Call(ctx, http.MethodPost, fmt.Sprintf("%s/tasks/%d/restart", Path(name), task), nil, nil)
}

// Delete deletes a connector. Its offsets stay.
func (c *Client) Delete(ctx context.Context, name string) error {
	return c.Call(ctx, http.MethodDelete, Path(name), nil, nil)
}
