package java

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

const (
	maxResponseBytes = 32 << 20
	pingTimeout      = 10 * time.Second
	// rebalancePause is the time before a request is repeated that has met a rebalance.
	rebalancePause = 250 * time.Millisecond
)

// Refusal is an error from the REST API of Java's worker.
type Refusal struct {
	// Status is the HTTP status.
	Status int
	// Message says why. It has no secrets.
	Message string
}

// Error returns the message.
func (r *Refusal) Error() string { return r.Message }

// API is the REST API of a JVM.
type API struct {
	url       string
	http      *http.Client
	spec      *spec.Worker
	installed *spec.Installation // what the JVM has loaded
	secrets   *secretSet

	// validations counts the configurations that a plugin has been shown, and that have got no verdict.
	validations atomic.Int32
}

func newAPI(l launch, config *tls.Config) *API {
	// The JVM answers only to the name in its certificate, which need not resolve on this machine.
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, l.address.local())
	}
	transport := &http.Transport{
		DialContext:         dial,
		TLSClientConfig:     config,
		TLSHandshakeTimeout: pingTimeout,
		IdleConnTimeout:     2 * pingTimeout,
	}

	return &API{
		url:       "https://" + l.address.id(),
		http:      &http.Client{Transport: transport},
		spec:      l.spec,
		installed: l.installed,
		secrets:   l.secrets,
	}
}

// Keys parses the definitions of a plugin's keys into result.
func (a *API) Keys(ctx context.Context, class string, result any) error {
	return a.call(ctx, http.MethodGet, "/connector-plugins/"+url.PathEscape(class)+"/config", nil, result)
}

func (a *API) ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()

	return a.send(ctx, http.MethodGet, "/", nil, nil)
}

// call is send, and waits for the end of a rebalance.
func (a *API) call(ctx context.Context, method, path string, body, result any) error {
	for {
		err := a.send(ctx, method, path, body, result)
		if !hasStatus(err, http.StatusConflict) || !client.Sleep(ctx, rebalancePause) {
			return err
		}
	}
}

// send sends body, and parses the answer into result. Either may be nil.
func (a *API) send(ctx context.Context, method, path string, body, result any) error {
	var sent bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&sent).Encode(body); err != nil {
			return err
		}
	}

	request, err := http.NewRequestWithContext(ctx, method, a.url+path, &sent)
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")

	response, err := a.http.Do(request)
	if err != nil {
		return fmt.Errorf("no answer from Java's worker: %w", errors.Unwrap(err))
	}
	defer response.Body.Close()

	charged := budget.FromContext(ctx).Response("the answer of Java's worker", response.Body)
	data, err := text.ReadAllBytes(charged, maxResponseBytes)
	if err != nil {
		return err
	}

	if response.StatusCode >= http.StatusMultipleChoices {
		var answer struct{ Message string }
		_ = json.Unmarshal(data, &answer) // the status will do
		return &Refusal{Status: response.StatusCode, Message: a.secrets.scrub(cmp.Or(answer.Message, response.Status))}
	}
	if result == nil {
		return nil
	}

	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	return decoder.Decode(result)
}

func hasStatus(err error, status int) bool {
	refusal, ok := errors.AsType[*Refusal](err)
	return ok && refusal.Status == status
}
