package restproxy

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/access"
)

// The media types of responses.
const (
	typeV2     = "application/vnd.kafka.v2+json"
	typeJSON   = "application/json"
	typeEvents = "text/event-stream"
)

// byteOrderMark begins the files of some editors on Windows.
const byteOrderMark = "\ufeff"

// request is one call of the API.
type request struct {
	*http.Request
	w       http.ResponseWriter
	service *Service
	user    user
}

// user is who makes a request. Without logins, all requests have the same one, whose strings are empty.
type user struct {
	// owner is the name, or else the token, because only a broker knows whose that is.
	owner string
	// credentials are the name and the password, or the token.
	credentials string
	config      *client.Config
}

func (q *request) authenticate() error {
	if q.service.logins == nil {
		q.user = user{config: q.service.config}
		return nil
	}

	// A page cannot set headers on an EventSource or a WebSocket.
	if strings.HasSuffix(q.Pattern, "/events") || strings.HasSuffix(q.Pattern, "/socket") {
		if token := q.URL.Query().Get("access_token"); token != "" {
			q.Header.Set("Authorization", "Bearer "+token)
		}
	}

	caller, err := q.service.logins.Authenticate(q.Request)
	if errors.Is(err, access.ErrNoCredentials) || errors.Is(err, access.ErrRejected) {
		return err
	}
	if err != nil { // its text names brokers
		return refuse(http.StatusServiceUnavailable, "the brokers cannot check the login now; try again later")
	}

	if name, password, ok := q.BasicAuth(); ok {
		q.user = user{owner: "user " + name, credentials: "user " + name + ":" + password, config: caller.Client}
		return nil
	}
	_, token, _ := strings.Cut(q.Header.Get("Authorization"), " ")
	token = "token " + strings.TrimSpace(token)
	q.user = user{owner: token, credentials: token, config: caller.Client}
	return nil
}

// decode reads a JSON body into v. An empty body leaves v alone.
func (q *request) decode(v any) error {
	body, err := service.ReadJSON(q.Request, maxBodyBytes)
	if err != nil {
		return err
	}

	body = bytes.TrimPrefix(body, []byte(byteOrderMark))
	if len(bytes.TrimSpace(body)) == 0 {
		return nil
	}
	return unmarshal(body, v)
}

// unmarshal refuses fields that v lacks, so that a misspelled one is not ignored.
func unmarshal(data []byte, v any) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()

	err := decoder.Decode(v)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return invalid("the request is invalid: %q cannot be this JSON %.40s", text.JSONField(wrong), wrong.Value)
	}
	if wrong, ok := errors.AsType[*time.ParseError](err); ok {
		return invalid("the request is invalid: %.40q is not a timestamp such as 2030-01-31T15:04:05Z", wrong.Value)
	}
	if err != nil {
		return invalid("the request is invalid: %.200s", strings.TrimPrefix(err.Error(), "json: "))
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return invalid("the request is invalid: there is text after its JSON value")
	}
	return nil
}

// number returns a parameter of the query that cannot be negative, or fallback if it is missing.
func (q *request) number(name string, fallback int64) (int64, error) {
	text := q.URL.Query().Get(name)
	if text == "" {
		return fallback, nil
	}

	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return 0, invalid("%s: %.40q is not a whole number of 0 or more", name, text)
	}
	return n, nil
}

// respond writes a body of JSON.
func (q *request) respond(mediaType string, body []byte) {
	q.respondWith(http.StatusOK, mediaType, body)
}

func (q *request) respondWith(status int, mediaType string, body []byte) {
	body = append(body, '\n')
	q.w.Header().Set("Content-Type", mediaType)
	q.w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	q.w.WriteHeader(status)
	_, _ = q.w.Write(body) // a caller that needs to know flushes
}

func parsePartition(text string) (int32, error) {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 0 {
		return 0, invalid("%.40q is not a partition; they are counted from 0", text)
	}
	return int32(n), nil
}

// mediaType returns a Content-Type without its parameters.
func mediaType(header string) string {
	if !strings.Contains(header, ";") {
		return strings.ToLower(header)
	}

	name, _, _ := mime.ParseMediaType(header) // it returns the name even if a parameter is invalid
	return name
}

// charge charges the account of a context.
func charge(ctx context.Context, what string, bytes int64) error {
	return budget.FromContext(ctx).Charge(what, bytes)
}
