package otlp

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/klamm/klamm/internal/connector/intake"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	protobufType = "application/x-protobuf"
	jsonType     = "application/json"
)

// refusal is an error that the client must not answer with a retry.
type refusal struct {
	status int
	reason string
}

func (r *refusal) Error() string { return r.reason }

func tooLarge(what string) error {
	return &refusal{http.StatusRequestEntityTooLarge, "the request has more than " + what + "; export smaller batches"}
}

// ServeHTTP implements http.Handler.
func (t *task) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	s, err := t.admit(r, mediaType)

	var rejected int
	if err == nil {
		rejected, err = t.export(w, r, s, mediaType)
	}
	if err != nil {
		t.writeError(w, mediaType, err)
		return
	}
	t.writeSuccess(w, mediaType, s, rejected)
}

// admit checks the headers of a request.
func (t *task) admit(r *http.Request, mediaType string) (signal, error) {
	s, found := t.signals[r.URL.Path]
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	want := t.env.Config.String("bearer.token")

	switch {
	case want != "" && (!strings.EqualFold(scheme, "Bearer") || subtle.ConstantTimeCompare([]byte(token), []byte(want)) != 1):
		return s, &refusal{http.StatusUnauthorized, "the bearer token is missing or wrong"}
	case r.Header.Get("Origin") != "": // any page that a user opens can reach loopback
		return s, &refusal{http.StatusForbidden, "requests from web pages are not accepted"}
	case r.Method == "PRI":
		return s, &refusal{http.StatusNotFound, "gRPC is not supported; set OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf"}
	case !found:
		return s, &refusal{http.StatusNotFound, "the paths are /v1/logs, /v1/metrics and /v1/traces"}
	case r.Method != http.MethodPost:
		return s, &refusal{http.StatusMethodNotAllowed, "the method must be POST"}
	case mediaType != protobufType && mediaType != jsonType:
		return s, &refusal{http.StatusUnsupportedMediaType, "the Content-Type must be " + protobufType + " or " + jsonType}
	case r.ContentLength > maxBodyBytes:
		return s, errLargeBody
	}
	return s, nil
}

// export returns once Kafka has the records of a request, except those that it has rejected for their size.
func (t *task) export(w http.ResponseWriter, r *http.Request, s signal, mediaType string) (rejected int, err error) {
	account := t.memory.Open()
	defer account.Close()

	out := output{
		queue:          t.Queue,
		topic:          t.env.Config.String(s.name + ".topic"),
		maxRecordBytes: int(t.env.Config.Int("max.record.bytes")),
		partBytes:      partBytes(t.memory),
		memory:         budget.NewReservation(account),
	}

	stored, err := t.enqueue(w, r.WithContext(budget.NewContext(r.Context(), account)), s, mediaType, &out)
	if err == nil && stored != nil {
		err = awaitStored(r.Context(), stored)
	}
	return out.rejected, err
}

// enqueue returns no channel if there is nothing to wait for.
func (t *task) enqueue(w http.ResponseWriter, r *http.Request, s signal, mediaType string,
	out *output) (<-chan struct{}, error) {
	ctx, account := budget.Scope(r.Context())
	defer account.Close()

	if err := acquire(ctx, t.requests); err != nil {
		return nil, err
	}
	defer func() { <-t.requests }()

	// A burst takes turns. Otherwise its bodies would fill the budget, and leave no room to decode one.
	if t.memory != nil {
		done, err := t.memory.Admit(ctx, expectedBytes(r))
		if err != nil {
			return nil, err
		}
		defer done()
	}

	body, err := readBody(w, r, account)
	if err != nil {
		return nil, err
	}

	if err := acquire(ctx, t.decoding); err != nil {
		return nil, err
	}
	defer func() { <-t.decoding }()

	parsed, err := parseRequest(body, mediaType, s, account, out.inspect)
	if err != nil {
		return nil, err
	}
	return out.enqueue(ctx, parsed)
}

// expectedBytes guesses how much memory a request takes.
func expectedBytes(r *http.Request) int64 {
	const copies, compressionRatio = 6, 20

	switch {
	case r.ContentLength < 0:
		return maxPartBytes
	case r.Header.Get("Content-Encoding") != "":
		return copies * compressionRatio * r.ContentLength
	}
	return copies * r.ContentLength
}

func acquire(ctx context.Context, semaphore chan struct{}) error {
	select {
	case semaphore <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// writeSuccess writes an Export…ServiceResponse.
func (t *task) writeSuccess(w http.ResponseWriter, mediaType string, s signal, rejected int) {
	const reason = "records are larger than the connector's max.record.bytes"

	if rejected == 0 {
		write(w, http.StatusOK, mediaType, object{}, nil)
		return
	}
	if count, due := t.rejected.Add(rejected); due {
		t.env.Warn(reason+", so they were rejected", "event", "connect_messages_dropped", "count", count)
	}

	partial := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), uint64(rejected))
	partial = appendString(partial, 2, reason)
	write(w, http.StatusOK, mediaType,
		object{"partialSuccess": object{s.rejectedField: strconv.Itoa(rejected), "errorMessage": reason}},
		appendString(nil, 1, string(partial)))
}

// writeError writes a google.rpc.Status.
func (t *task) writeError(w http.ResponseWriter, mediaType string, err error) {
	status := http.StatusServiceUnavailable
	reason := fmt.Sprintf("the records may not be stored (%v); send them again", err)

	if exceeded, ok := errors.AsType[*budget.ExceededError](err); ok {
		reason = exceeded.Error()
		if !exceeded.Temporary {
			err = &refusal{http.StatusRequestEntityTooLarge, reason}
		}
	}

	if r, ok := errors.AsType[*refusal](err); ok {
		status = r.status
		reason = r.reason
		t.warnOfRefusal(reason)
	} else {
		w.Header().Set("Retry-After", "1")
	}
	write(w, status, mediaType, object{"message": reason}, appendString(nil, 2, reason))
}

// write answers in the encoding of the request.
func write(w http.ResponseWriter, status int, mediaType string, asJSON object, asProtobuf []byte) {
	body := asProtobuf
	if mediaType != protobufType {
		mediaType = jsonType
		body = []byte(intake.JSON(asJSON))
	}

	w.Header().Set("Content-Type", mediaType)
	w.WriteHeader(status)
	_, _ = w.Write(body) // a client that has left tries again
}

func appendString(message []byte, number protowire.Number, text string) []byte {
	return protowire.AppendString(protowire.AppendTag(message, number, protowire.BytesType), text)
}
