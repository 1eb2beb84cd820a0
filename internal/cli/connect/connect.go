// Package connect is klamm connect: it runs workers, and manages the connectors of Klamm's or Java's workers through REST.
package connect

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/run"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/text"
	"github.com/klamm/klamm/internal/service/connect/herder"
)

const maxResponseBytes = 64 << 20

// Noun returns klamm connect.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("connect", "", "Copy data between topics and other systems", `  klamm connect check lines.properties
  klamm connect run lines.properties
  klamm connect create lines.properties
  klamm connect status lines`,
		run.ConnectRun(a), run.ConnectServe(a), check(a), plugins(a), list(a), create(a), status(a),
		setTarget(a, "pause", "paused", "Pause a connector and its tasks"),
		setTarget(a, "resume", "resumed", "Resume a paused or stopped connector"),
		setTarget(a, "stop", "stopped", "Stop a connector, so that its offsets can be changed"),
		restart(a), offsets(a), remove(a))
}

// worker is a client of the REST API.
type worker struct {
	url     string
	http    *http.Client
	timeout time.Duration
}

func newWorker(a *app.App, c *cobra.Command) (*worker, error) {
	base, web, err := a.Worker(c)
	return &worker{base, web, a.Timeout()}, err
}

// withWorker makes a command run f with a worker. If its argument is a NAME, it also completes that.
func withWorker(a *app.App, c *cobra.Command, f func(ctx context.Context, w *worker, args []string) error) *cobra.Command {
	app.WorkerFlag(c)
	named := strings.Contains(c.Use, "NAME")
	if named {
		c.ValidArgsFunction = app.CompleteOnce(func(c *cobra.Command, _ []string, _ string) (names []string, _ cobra.ShellCompDirective) {
			if w, err := newWorker(a, c); err == nil {
				w.timeout = 2 * time.Second
				_ = w.call(c.Context(), http.MethodGet, "/connectors", nil, &names) // an error gives no words
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		})
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if named && strings.Trim(args[0], ".") == "" {
			return app.Usage(c, "%q is not the name of a connector", args[0])
		}
		w, err := newWorker(a, c)
		if err != nil {
			return err
		}
		return f(c.Context(), w, args)
	}
	return c
}

func path(name string) string { return "/connectors/" + url.PathEscape(name) }

// call sends body, and parses the answer into result. Either may be nil.
func (w *worker) call(ctx context.Context, method, path string, body, result any) error {
	ctx, cancel := context.WithTimeout(ctx, w.timeout)
	defer cancel()
	var sent bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&sent).Encode(body); err != nil {
			return err
		}
	}
	q, err := http.NewRequestWithContext(ctx, method, w.url+path, &sent)
	if err != nil {
		return err
	}
	q.Header.Set("Content-Type", "application/json")
	resp, err := w.http.Do(q)
	if err != nil && ctx.Err() != nil {
		return failure.Wrap(ctx.Err(), "the Connect worker at %s did not answer", w.url)
	} else if err != nil {
		return &failure.Error{
			Code: failure.CodeUnreachable, What: "no Connect worker answers at " + w.url, Why: err.Error(),
			Try: "klamm dev or klamm connect serve to start one, or --url URL",
		}
	}
	defer resp.Body.Close()
	data, err := text.ReadAllBytes(resp.Body, maxResponseBytes)
	if err == nil && resp.StatusCode >= http.StatusMultipleChoices {
		return refusal(resp, data)
	}
	if err == nil && result != nil {
		d := json.NewDecoder(bytes.NewReader(data))
		d.UseNumber()
		err = d.Decode(result)
	}
	if err != nil {
		return fmt.Errorf("the answer of %s is not what a Connect worker sends: %w", w.url, err)
	}
	return nil
}

func refusal(resp *http.Response, body []byte) error {
	var answer herder.Error
	_ = json.Unmarshal(body, &answer) // the status will do
	message, _, _ := strings.Cut(cmp.Or(answer.Message, resp.Status), "\nYou can also find")
	f := &failure.Error{Code: failure.CodeBroker, What: "the Connect worker refused the request", Why: message}
	switch resp.StatusCode {
	case http.StatusBadRequest:
		f.Code = failure.CodeConfig
	case http.StatusUnauthorized, http.StatusForbidden:
		f.Code, f.Try = failure.CodeAuth, "a profile with a login of the cluster, and --url; beyond this machine, the login needs https"
	case http.StatusNotFound:
		f.Code, f.Try = failure.CodeNotFound, "klamm connect list"
	case http.StatusConflict:
		if strings.HasSuffix(message, "already exists") {
			f.Code, f.Try = failure.CodeExists, "--replace to change its configuration"
		}
	}
	return f
}
