package console

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service"
)

const (
	maxBodyBytes = 8 << 20
	pageSize     = 100
	maxPageSize  = 1000
)

// request is one call of the API.
type request struct {
	// ctx ends with the request's timeout. A stream gets another context.
	ctx context.Context
	// client has the user's rights. It is shared with other requests, so it must not consume or be closed. It is nil under the
	// rule anybody.
	client *client.Client

	console *site
	session *session
	http    *http.Request
	query   url.Values
	header  http.Header // of the response
	body    any         // what decode has filled

	interrupted <-chan struct{} // see session.interrupted
}

func (q *request) authenticate() (err error) {
	if q.session, err = q.console.sessions.of(q.ctx, q.http); err != nil {
		return err
	}
	q.interrupted = q.session.interrupted() // first, or it could belong to a later client
	q.client, err = q.session.connect(q.ctx)
	return err
}

// checkWritable fails in read-only mode. The rule changes includes it.
func (q *request) checkWritable() error {
	if q.console.o.ReadOnly {
		return &failure.Error{Code: failure.CodeAuth, What: "this console is read-only", Try: "run the command in a terminal"}
	}
	return nil
}

// decode reads the JSON body into v. Use json.Number for 64-bit numbers, which the page sends as strings.
func (q *request) decode(v any) error {
	q.body = v
	body, err := service.ReadJSON(q.http, maxBodyBytes)
	if errors.As(err, new(*budget.ExceededError)) {
		return err
	}
	if err == nil {
		decoder := json.NewDecoder(bytes.NewReader(body))
		decoder.DisallowUnknownFields()
		err = decoder.Decode(v)
	}

	if _, tooLarge := errors.AsType[*text.LimitError](err); tooLarge {
		return &failure.Error{
			Code: failure.CodeUsage, What: "the request is larger than " + humanize.Bytes(maxBodyBytes), Try: "run the command in a terminal",
		}
	}
	if err != nil {
		return failure.Input(err, "the request is invalid")
	}
	return nil
}

// number returns a parameter of the query that cannot be negative, or fallback if it is missing.
func (q *request) number(name string, fallback int64) (int64, error) {
	text := q.query.Get(name)
	if text == "" {
		return fallback, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return 0, failure.Invalid("%s: %q is not a whole number of 0 or more", name, text)
	}
	return n, nil
}

// matches reports whether one of some texts contains the parameter filter, in any case. A filter that ends in * also
// matches the texts that begin exactly with the rest, as in an ACL.
func (q *request) matches(texts ...string) bool {
	typed := strings.TrimSpace(q.query.Get("filter"))
	filter := strings.ToLower(typed)
	prefix, isPrefix := strings.CutSuffix(typed, "*")

	for _, text := range texts {
		if strings.Contains(strings.ToLower(text), filter) || isPrefix && strings.HasPrefix(text, prefix) {
			return true
		}
	}
	return false
}

// list is a page of a list.
type list struct {
	Items any `json:"items"`
	Total int `json:"total"` // on all pages
}

// partialList is a page of a list that may lack something during an outage.
type partialList struct {
	list
	Notes []string `json:"notes,omitempty"`
}

// incomplete adds a note to a list of things if there is a reason why some may be missing.
func incomplete(l list, things string, reason error) partialList {
	if reason == nil {
		return partialList{list: l}
	}

	return partialList{l, []string{missingNote(things, reason)}}
}

func missingNote(things string, reason error) string {
	return "some " + things + " may be missing: " + reason.Error()
}

// paginate returns the items that the parameters offset and limit select. The result is never nil.
func paginate[T any](q *request, items []T) ([]T, error) {
	offset, err := q.number("offset", 0)
	if err != nil {
		return nil, err
	}
	limit, err := q.number("limit", pageSize)
	if err != nil {
		return nil, err
	}
	items = items[min(offset, int64(len(items))):]
	return append([]T{}, items[:min(limit, maxPageSize, int64(len(items)))]...), nil
}

// registry returns the schema registry, with the user's login.
func (q *request) registry() (*subjects.Registry, error) {
	properties := q.console.o.Registry
	if properties[registryclient.KeyURL] == "" {
		return nil, errFeatureOff("schema registry", "--registry")
	}
	return q.session.openRegistry(properties)
}

// connectWorker returns the URL of the Connect worker, and a client with the user's login.
func (q *request) connectWorker() (string, *http.Client, error) {
	if q.console.o.ConnectURL == "" {
		return "", nil, errFeatureOff("Connect worker", "--connect")
	}
	return q.console.o.ConnectURL, q.client.Config.HTTPClient(), nil
}

// sqlServer returns the URL of the SQL server, and a client with the user's login.
func (q *request) sqlServer() (string, *http.Client, error) {
	if q.console.o.SQLURL == "" {
		return "", nil, errFeatureOff("SQL server", "--sql")
	}
	return q.console.o.SQLURL, q.client.Config.HTTPClient(), nil
}

func errFeatureOff(what, flag string) error {
	return &failure.Error{Code: failure.CodeNotHere, What: "this console has no " + what, Try: "klamm console serve " + flag + " URL"}
}
