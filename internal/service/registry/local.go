package registry

import (
	"bytes"
	"context"
	"io"
	"net/http"
)

// localKey marks the context of a request from this process.
type localKey struct{}

func isLocal(ctx context.Context) bool { return ctx.Value(localKey{}) != nil }

// RoundTrip answers a request from this process, without a socket and without a login. The broker validates records through it.
func (r *Registry) RoundTrip(q *http.Request) (*http.Response, error) {
	q = q.Clone(context.WithValue(q.Context(), localKey{}, true))
	if q.Body == nil {
		q.Body = http.NoBody
	}
	defer q.Body.Close()
	w := &localResponse{header: http.Header{}, status: http.StatusOK}
	r.ServeHTTP(w, q)
	return &http.Response{StatusCode: w.status, Header: w.header, Body: io.NopCloser(&w.Buffer), Request: q}, nil
}

// localResponse is an http.ResponseWriter that keeps the response.
type localResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

// Header implements http.ResponseWriter.
func (w *localResponse) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *localResponse) WriteHeader(status int) { w.status = status }
