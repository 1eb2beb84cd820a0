package otlp

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"mime"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/klamm/klamm/internal/connector/intake"
)

const (
	protobufType = "application/x-protobuf"
	jsonType     = "application/json"

	// maxBodyBytes limits a request after decompression.
	maxBodyBytes = 8 << 20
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
		return s, tooLarge("8 MiB")
	}
	return s, nil
}

// export returns once Kafka has the records of a request, except those that it has rejected for their size.
func (t *task) export(w http.ResponseWriter, r *http.Request, s signal, mediaType string) (rejected int, err error) {
	stored, rejected, err := t.enqueue(w, r, s, mediaType)
	if err != nil || stored == nil {
		return rejected, err
	}

	select {
	case <-stored:
	case <-r.Context().Done():
	}

	// The last commit of a task comes just before it is closed.
	select {
	case <-stored:
		return rejected, nil
	default:
		return 0, r.Context().Err()
	}
}

// enqueue returns no channel if there is nothing to store.
func (t *task) enqueue(w http.ResponseWriter, r *http.Request, s signal, mediaType string) (<-chan struct{}, int, error) {
	if err := acquire(r.Context(), t.requests); err != nil {
		return nil, 0, err
	}
	defer func() { <-t.requests }()

	body, err := readBody(w, r)
	if err != nil {
		return nil, 0, err
	}

	if err := acquire(r.Context(), t.decoding); err != nil {
		return nil, 0, err
	}
	defer func() { <-t.decoding }()

	request, err := decode(body, mediaType, s.request)
	if err != nil {
		return nil, 0, err
	}

	out := output{topic: t.env.Config.String(s.name + ".topic"), maxRecordBytes: int(t.env.Config.Int("max.record.bytes"))}
	if err := out.addRequest(s, request); err != nil || len(out.records) == 0 {
		return nil, out.rejected, err
	}
	stored, err := t.Add(r.Context(), out.records...)
	return stored, out.rejected, err
}

func acquire(ctx context.Context, semaphore chan struct{}) error {
	select {
	case semaphore <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func readBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	// The deadline is lifted only after the whole body, because the server reads what is left of it.
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(readTimeout)) // a closed connection fails the read

	input := r.Body
	switch strings.ToLower(r.Header.Get("Content-Encoding")) {
	case "", "identity":
	case "gzip":
		decompressor, err := gzip.NewReader(input)
		if err != nil {
			return nil, explainRead(err)
		}
		input = decompressor
	default:
		return nil, &refusal{http.StatusUnsupportedMediaType, "the Content-Encoding must be gzip, or none"}
	}

	body, err := io.ReadAll(io.LimitReader(input, maxBodyBytes+1))
	if err != nil {
		return nil, explainRead(err)
	}
	if len(body) > maxBodyBytes {
		return nil, tooLarge("8 MiB")
	}

	_ = control.SetReadDeadline(time.Time{})
	return body, nil
}

// explainRead leaves a network's error as it is, so that the client tries again.
func explainRead(err error) error {
	if _, ok := errors.AsType[net.Error](err); ok {
		return err
	}
	return &refusal{http.StatusBadRequest, "the body cannot be read: " + err.Error()}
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
