package logging

import (
	"fmt"
	"io"
	"net/http"
	"sync"
)

// ringHalf is half of the maximum size of a logRing.
const ringHalf = 128 << 10

// logRing keeps recent log lines: at least the last 128 KiB and at most 256 KiB.
type logRing struct {
	mu          sync.Mutex // guards what follows
	older, last []byte     // whole lines
}

// Write implements io.Writer. p is one line. If it is too long, a line that says so takes its place.
func (r *logRing) Write(p []byte) (int, error) {
	n := len(p)
	if n > ringHalf {
		p = fmt.Appendf(nil, `{"level":"WARN","msg":"a log line was too long to keep","event":"log_line_left_out","bytes":%d}`+"\n", n)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.last)+len(p) > ringHalf {
		r.older, r.last = r.last, r.older[:0]
	}
	r.last = append(r.last, p...)
	return n, nil
}

// lines returns all lines, the oldest first.
func (r *logRing) lines() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append(append(make([]byte, 0, len(r.older)+len(r.last)), r.older...), r.last...)
}

// ServeHTTP sends all lines. Each is a JSON object.
func (r *logRing) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/jsonl; charset=utf-8")
	_, _ = io.WriteString(w, "") // sends the status even if there are no lines
	_, _ = w.Write(r.lines())
}
