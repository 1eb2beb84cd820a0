package httpserver

import (
	"io"
	"net/http"
	"time"
)

const (
	// drainIdleTimeout is how long a client may pause while the rest of its body is discarded.
	drainIdleTimeout = time.Second
	drainBufferBytes = 32 << 10
)

// drainedBody is the body of a request, which discards what the handler has not read. Many clients send their whole body before
// they read the response. If the server closed the connection first, they would see a reset instead of the reason for a refusal.
type drainedBody struct {
	io.ReadCloser
	// sending says that the client is sending a body whose end has not been read.
	sending bool
}

// withDrainedBody returns a copy of a request, and a function to call once the request is answered.
func withDrainedBody(w http.ResponseWriter, r *http.Request) (_ *http.Request, drain func()) {
	// HTTP/2 can end one request without closing the connection.
	if r.ContentLength == 0 || r.ProtoMajor > 1 {
		return r, func() {}
	}

	// A client that expects "100 Continue" sends nothing until the first read.
	body := &drainedBody{ReadCloser: r.Body, sending: r.Header.Get("Expect") == ""}
	r = r.WithContext(r.Context())
	r.Body = body

	return r, func() { body.drain(http.NewResponseController(w)) }
}

// Read implements io.Reader.
func (b *drainedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.sending = err == nil
	return n, err
}

// Close leaves the body open for drain. The server closes it afterwards.
func (b *drainedBody) Close() error { return nil }

func (b *drainedBody) drain(control *http.ResponseController) {
	if !b.sending {
		return
	}

	buffer := make([]byte, drainBufferBytes)
	for end := time.Now().Add(apiBodyTimeout); b.sending && time.Now().Before(end); {
		_ = control.SetReadDeadline(time.Now().Add(drainIdleTimeout)) // works on all our listeners
		_, _ = b.Read(buffer)                                         // any error ends the loop
	}
}
