package httpsink

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/httpclient"
	"github.com/klamm/klamm/internal/connector/ledger"
)

// task sends one request at a time, so records keep their order.
type task struct {
	options
	env     connect.SinkEnv
	http    *httpclient.Client
	ledger  *ledger.Ledger
	retries int // of the current request, for the statuses in options.retried
}

// message is a record's part of a request.
type message struct {
	record      connect.Record
	method, url string
	value       []byte
}

func openTask(env connect.SinkEnv, parse func(connect.Config) (options, error)) (*task, error) {
	o, err := parse(env.Config)
	if err != nil {
		return nil, err
	}
	if o.client.TLS, err = o.tls.Config(env.Env); err != nil {
		return nil, err
	}
	if defaults := o.format.encoder.Defaults; defaults != nil {
		defaults.Warn = env.Warn
	}
	return &task{options: o, env: env, http: httpclient.New(o.client), ledger: ledger.New(env)}, nil
}

// check gets a token and sends a HEAD request. Many endpoints take only one method, so only a refused login counts as a failure.
func check(ctx context.Context, env connect.Env, parse func(connect.Config) (options, error)) error {
	t, err := openTask(connect.SinkEnv{Env: env}, parse)
	if err != nil {
		return err
	}
	defer t.Close()
	resp, err := t.request(ctx, http.MethodHead, t.expand("klamm-check", "klamm-check"), nil)
	if err == nil && (resp.Status == http.StatusUnauthorized || resp.Status == http.StatusProxyAuthRequired) {
		return t.withRemedy(resp)
	}
	return err
}

// MaxBatch implements connect.BatchLimiter.
func (t *task) MaxBatch() int { return t.batchSize }

// Put implements connect.SinkTask.
func (t *task) Put(ctx context.Context, records []connect.Record) error {
	return t.ledger.PutWhole(records, func(pending []connect.Record) error {
		messages, err := t.prepare(pending)
		for err == nil && len(messages) > 0 {
			n := t.batchLength(messages)
			err = t.send(ctx, messages[:n])
			messages = messages[n:]
		}
		return err
	})
}

// Close implements connect.SinkTask.
func (t *task) Close() error {
	t.http.Close()
	return nil
}

func (t *task) prepare(records []connect.Record) (messages []message, _ error) {
	for _, r := range records {
		if r.Value == nil && t.onNull == "auto" {
			return nil, fmt.Errorf("topic %s has a tombstone at offset %d of partition %d, and the sink cannot tell how the endpoint "+
				"deletes a record; set behavior.on.null.values to delete or ignore", r.Origin.Topic, r.Origin.Offset, r.Origin.Partition)
		}
		if r.Value == nil && (t.onNull == "ignore" || t.onNull == "log") {
			if t.onNull == "log" {
				t.env.Logger.Info("ignored a tombstone", "topic", r.Origin.Topic, "partition", r.Origin.Partition, "offset", r.Origin.Offset)
			}
			t.ledger.Done(r)
			continue
		}
		if m, err := t.message(r); err == nil {
			messages = append(messages, m)
		} else if err := t.ledger.Reject(r, err); err != nil {
			return nil, err
		}
	}
	return messages, nil
}

func (t *task) message(r connect.Record) (m message, err error) {
	m = message{record: r, method: t.method}
	if m.url, err = t.urlOf(r); err != nil {
		return m, err
	}
	switch {
	case r.Value != nil:
		m.value, err = t.format.value(r)
	case t.onNull == "delete":
		m.method = http.MethodDelete
	default:
		err = errors.New("it is a tombstone; drop those with the transform Filter and the predicate RecordIsTombstone")
	}
	return m, err
}

// batchLength returns how many messages go into the next request.
func (t *task) batchLength(messages []message) int {
	first, n := messages[0], 1
	for n < min(len(messages), t.batchSize) && messages[n].method == first.method && messages[n].url == first.url {
		n++
	}
	return n
}

// send makes one request. If the endpoint refuses it, it sends halves to find the records to blame.
func (t *task) send(ctx context.Context, messages []message) error {
	first := messages[0]
	var body []byte
	if first.method != http.MethodDelete {
		body = t.format.body(messages)
	}
	resp, err := t.request(ctx, first.method, first.url, body)
	if err != nil {
		return err
	}
	switch err = resp.Err(); {
	case err == nil, first.method == http.MethodDelete && resp.Status == http.StatusNotFound:
		t.retries = 0
		for _, m := range messages {
			t.ledger.Done(m.record)
		}
		return nil
	case connect.IsRetriable(err):
		return err
	case t.retried[resp.Status] && t.retries < t.maxRetries:
		t.retries++
		return connect.Retriable(err)
	case !t.blamesRecord(resp.Status):
		return t.withRemedy(resp)
	case len(messages) == 1:
		t.retries = 0
		return t.ledger.Reject(first.record, err)
	}
	if err := t.send(ctx, messages[:len(messages)/2]); err != nil {
		return err
	}
	return t.send(ctx, messages[len(messages)/2:])
}

// withRemedy returns the error of a response that the configuration is to blame for.
func (t *task) withRemedy(resp *httpclient.Response) error {
	var remedy string
	switch resp.Status {
	case http.StatusUnauthorized, http.StatusForbidden:
		remedy = "check the login and its rights"
		if t.oauth == nil && t.header.Get("Authorization") == "" {
			remedy = "the request had no Authorization header; choose a login with auth.type, or http.authorization.type for Aiven's connector"
		}
	case http.StatusNotFound, http.StatusGone, http.StatusMethodNotAllowed:
		remedy = "check the path in the URL, and the method"
	default:
		return resp.Err()
	}
	return fmt.Errorf("%w; %s", resp.Err(), remedy)
}

// blamesRecord reports whether a status is about the records. A wrong login, URL or method would hit all, so none may be skipped.
func (t *task) blamesRecord(status int) bool {
	switch status {
	case http.StatusBadRequest, http.StatusConflict, http.StatusPreconditionFailed, http.StatusRequestEntityTooLarge,
		http.StatusUnprocessableEntity:
		return true
	case http.StatusNotFound, http.StatusGone, http.StatusRequestURITooLong:
		return strings.Contains(t.url, "${key}")
	}
	return false
}

// request logs in and sends a request. If an older token is refused, it tries once more with a new one.
func (t *task) request(ctx context.Context, method, url string, body []byte) (*httpclient.Response, error) {
	if t.oauth == nil {
		return t.http.Do(ctx, method, url, t.header, body)
	}
	send := func() (*httpclient.Response, error) {
		header := t.header.Clone()
		header.Set("Authorization", "Bearer "+t.oauth.token)
		return t.http.Do(ctx, method, url, header, body)
	}
	if t.oauth.valid() {
		if resp, err := send(); err != nil || resp.Status != http.StatusUnauthorized {
			return resp, err
		}
	}
	if err := t.oauth.renew(ctx, t.http); err != nil {
		return nil, err
	}
	return send()
}
