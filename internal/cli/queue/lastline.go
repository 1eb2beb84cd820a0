package queue

import (
	"bytes"
	"io"
	"os"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/protocol/queue"
)

// lastLine passes a command's errors on, and remembers the beginning of the last line that is not blank.
type lastLine struct {
	to            io.Writer
	last, current []byte
}

// Write never fails, so that a closed standard error does not fail a job.
func (l *lastLine) Write(data []byte) (int, error) {
	_, _ = l.to.Write(data)

	for _, c := range data {
		switch {
		case c == '\n' || c == '\r':
			l.endLine()
		case len(l.current) < queue.MaxReasonBytes:
			l.current = append(l.current, c)
		}
	}
	return len(data), nil
}

func (l *lastLine) endLine() {
	if line := bytes.TrimSpace(l.current); len(line) > 0 {
		l.last = append(l.last[:0], line...)
	}
	l.current = l.current[:0]
}

// captureLastLine returns a file for a command's errors, which go on to a writer. Once the command has ended, the caller
// must call finish, which returns their last line.
//
// Package exec could make the pipe, but would wait for the processes that a command leaves behind before they are killed.
func captureLastLine(to io.Writer) (_ *os.File, finish func() string, err error) {
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}

	l := &lastLine{to: to}
	copied := make(chan struct{})
	go func() {
		defer close(copied)
		_, _ = io.Copy(l, reader) // it only fails if finish closes the reader
	}()

	return writer, func() string {
		_ = writer.Close()
		select {
		case <-copied:
		case <-time.After(time.Second): // a daemon has inherited the pipe
		}
		_ = reader.Close()
		<-copied

		l.endLine()
		return strings.ToValidUTF8(string(l.last), "\uFFFD")
	}, nil
}
