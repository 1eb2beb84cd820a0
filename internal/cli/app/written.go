package app

import (
	"io"
	"os"
	"sync"

	"github.com/klamm/klamm/internal/client/failure"
)

// written is a writer that remembers its first error, so that lost output is always reported.
type written struct {
	io.Writer

	mu  sync.Mutex
	err error
}

// Write implements io.Writer.
func (w *written) Write(b []byte) (int, error) {
	n, err := w.Writer.Write(b)
	if err != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.err == nil {
			w.err = err
		}
	}
	return n, err
}

// KeepWatch starts to watch Out for errors, and to keep control characters in Out and Err from a terminal. done stops
// watching Out, and returns the error of the command: err, or a failure if output was lost. A closed pipe is not a failure.
func (a *App) KeepWatch() (done func(err error) error) {
	before := a.Out
	w := &written{Writer: a.filtered(before)}
	a.Out, a.Err = w, a.filtered(a.Err)
	return func(err error) error {
		a.Out = before
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.err == nil || ClosedPipe(w.err) || err != nil && failure.From(err).What == "" {
			return err
		}
		if err == nil || failure.From(err).Code == failure.CodeInput {
			return &failure.Error{Code: failure.CodeInput, What: "could not write the output", Why: w.err.Error(), Try: "another destination; the output so far is incomplete"}
		}
		return err
	}
}

// file returns the file behind a reader or writer, if there is one.
func file(f any) (*os.File, bool) {
	switch f := f.(type) {
	case *written:
		return file(f.Writer)
	case *terminalFilter:
		return file(f.w)
	case *os.File:
		return f, true
	}
	return nil, false
}
