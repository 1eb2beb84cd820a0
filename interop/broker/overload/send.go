//go:build linux

package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// keptBytes is how much of the end of a response is searched for an error.
const keptBytes = 4 << 20

// sender sends one request. It returns the text of a refusal, or an error if there was no answer.
type sender func(ctx context.Context, n *node) (refusal string, err error)

// lateError returns the error at the end of a response that has begun with status 200, or "". SQL, streams of events and
// the console's exports each have their own form.
func lateError(text string) string {
	starts := []string{
		`{"@type":"statement_error"`, `{"@type":"generic_error"`, "event: error\n", "event: problem\n", `{"error":`,
	}
	for _, start := range starts {
		if i := strings.LastIndex(text, start); i >= 0 {
			return text[i:]
		}
	}

	return ""
}

func get(port int, path string) sender { return request(http.MethodGet, port, path, nil) }

func post(port int, path string, body any) sender { return request(http.MethodPost, port, path, body) }

// request returns a sender for HTTP. A body is bytes, or a value to encode as JSON.
func request(method string, port int, path string, body any) sender {
	encoded, isBytes := body.([]byte)
	if !isBytes && body != nil {
		encoded, _ = json.Marshal(body) // it has only maps and strings
	}

	return func(ctx context.Context, _ *node) (string, error) {
		status, text, err := exchange(ctx, method, port, path, encoded)
		if err != nil || status < http.StatusBadRequest {
			return messageOf(lateError(text)), err
		}

		return fmt.Sprint(status, " ", messageOf(text)), nil
	}
}

// messageOf returns the message of an error, without the statement that it may repeat.
func messageOf(text string) string {
	var entity struct{ Message string }
	if json.NewDecoder(strings.NewReader(text)).Decode(&entity) == nil && entity.Message != "" {
		return entity.Message
	}

	return text
}

// exchange returns the status and the end of a response. Like many clients, it sends the whole request before it reads anything.
func exchange(ctx context.Context, method string, port int, path string, body []byte) (status int, text string, _ error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+address(port)+path, bytes.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	r.Header.Set("Content-Type", "application/json")

	socket, err := new(net.Dialer).DialContext(ctx, "tcp", address(port))
	if err != nil {
		return 0, "", err
	}
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { socket.Close() })()

	if err := r.Write(socket); err != nil {
		return 0, "", err
	}
	response, err := http.ReadResponse(bufio.NewReader(socket), r)
	if err != nil {
		return 0, "", err
	}

	text, err = lastLines(response.Body)
	return response.StatusCode, text, err
}

// lastLines returns the lines at the end of a text, from keptBytes before its last line on.
func lastLines(r io.Reader) (string, error) {
	var kept []byte
	for lines := bufio.NewReader(r); ; {
		line, err := lines.ReadBytes('\n')
		if len(kept) > keptBytes && len(line) > 1 && !bytes.HasPrefix(line, []byte("data:")) {
			kept = nil
		}
		kept = append(kept, line...)

		// The console breaks off an export after the line with its error.
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) && bytes.Contains(kept, []byte(`{"error":`)) {
			return string(kept), nil
		}
		if err != nil {
			return "", err
		}
	}
}

// postgres returns a sender that uses a session of its own.
func postgres(use func(context.Context, *pgconn.PgConn) error) sender {
	return func(ctx context.Context, _ *node) (string, error) {
		conn, err := pgconn.Connect(ctx, "postgres://load@"+address(postgresPort)+"/ksql?sslmode=disable")
		if err == nil {
			defer conn.Close(ctx)
			err = use(ctx, conn)
		}

		if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
			return refusal.Message, nil
		}
		return "", err
	}
}

// simpleQuery returns a sender for a script in one message of the Postgres protocol.
func simpleQuery(script string) sender {
	return postgres(func(ctx context.Context, conn *pgconn.PgConn) error { return conn.Exec(ctx, script).Close() })
}

// inTurn returns a sender for several requests, which ends at the first that fails.
func inTurn(senders ...sender) sender {
	return func(ctx context.Context, n *node) (string, error) {
		for _, send := range senders {
			if refusal, err := send(ctx, n); refusal != "" || err != nil {
				return refusal, err
			}
		}

		return "", nil
	}
}
