// Package connectclient manages the connectors of Klamm's or Java's workers through REST, for the command line and the console. It
// is not part of package client because it shares its types with the worker.
package connectclient

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/connect/herder"
)

const maxResponseBytes = 64 << 20

// Client is a client of one worker. Its errors are failures.
type Client struct {
	URL  string // without a slash at the end
	HTTP *http.Client
	// Timeout limits each request.
	Timeout time.Duration

	ifMatch string
}

// IfUnchanged returns a client whose changes Klamm's workers refuse unless the connector still has the configuration that
// they have sent as info. Java's workers ignore the condition.
func (c *Client) IfUnchanged(info herder.Info) *Client {
	conditional := *c
	conditional.ifMatch = info.ETag()
	return &conditional
}

// Path returns the path of a connector, for Call.
func Path(name string) string { return "/connectors/" + url.PathEscape(name) }

// Call sends body, and parses the answer into result. Either may be nil.
func (c *Client) Call(ctx context.Context, method, path string, body, result any) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	var sent bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&sent).Encode(body); err != nil {
			return err
		}
	}
	q, err := http.NewRequestWithContext(ctx, method, c.URL+path, &sent)
	if err != nil {
		return err
	}
	q.Header.Set("Content-Type", "application/json")
	if c.ifMatch != "" {
		q.Header.Set("If-Match", c.ifMatch)
	}

	resp, err := c.HTTP.Do(q)
	if err != nil && ctx.Err() != nil {
		return failure.Wrap(ctx.Err(), "the Connect worker at %s did not answer", c.URL)
	} else if err != nil {
		return &failure.Error{
			Code: failure.CodeUnreachable, What: "no Connect worker answers at " + c.URL, Why: err.Error(),
			Try: "klamm dev or klamm connect serve to start one, or --url URL",
		}
	}
	defer resp.Body.Close()
	charged := budget.FromContext(ctx).Response("the answer of the Connect worker", resp.Body)
	data, err := text.ReadAllBytes(charged, maxResponseBytes)
	if errors.As(err, new(*budget.ExceededError)) {
		return err
	}
	if err == nil && resp.StatusCode >= http.StatusMultipleChoices {
		return refusal(resp, data)
	}
	if err == nil && result != nil {
		d := json.NewDecoder(bytes.NewReader(data))
		d.UseNumber()
		err = d.Decode(result)
	}
	if err != nil {
		return fmt.Errorf("the answer of %s is not what a Connect worker sends: %w", c.URL, err)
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
		f.Code = failure.CodeAuth
		f.Try = "a profile with a login of the cluster, and --url; " +
			"beyond this machine, or if the brokers use TLS, the login needs https"
	case http.StatusNotFound:
		f.Code, f.Try = failure.CodeNotFound, "klamm connect list"
	case http.StatusPreconditionFailed:
		f.Code = failure.CodeRefused
	case http.StatusConflict:
		if strings.HasSuffix(message, "already exists") {
			f.Code, f.Try = failure.CodeExists, "--replace to change its configuration"
		}
	}
	return f
}
