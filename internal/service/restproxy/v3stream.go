package restproxy

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// maxPipelined is how many records of a stream are read while earlier ones are being written, and maxPipelinedBytes how
	// much JSON they may have together.
	maxPipelined      = 4096
	maxPipelinedBytes = maxBodyBytes
	// minUploadBytes is the size of a short record.
	minUploadBytes = 32
	// uploadIdleTime is how long a stream may take for a record, with the pause before it.
	uploadIdleTime = 5 * time.Minute
)

// uploadStream reads the records in the body of a request of v3, ahead of those that are being written.
type uploadStream struct {
	control *http.ResponseController
	uploads chan *upload
	room    *semaphore.Weighted // for the bytes in uploads

	cancel   context.CancelFunc
	finished chan struct{} // the body is no longer being read
}

// readUploads reads the body until it ends or is malformed. The caller must call stop.
func (q *request) readUploads(ctx context.Context, control *http.ResponseController) *uploadStream {
	capacity := int64(maxPipelined)
	if q.ContentLength >= 0 {
		capacity = min(capacity, q.ContentLength/minUploadBytes+1)
	}

	s := &uploadStream{
		control:  control,
		uploads:  make(chan *upload, capacity),
		room:     semaphore.NewWeighted(maxPipelinedBytes),
		finished: make(chan struct{}),
	}
	ctx, s.cancel = context.WithCancel(ctx)

	go s.read(ctx, q.Body)
	return s
}

func (s *uploadStream) read(ctx context.Context, source io.Reader) {
	defer close(s.uploads)
	defer close(s.finished)

	body := &meteredReader{source: source, beforeRecord: func() error {
		_ = s.control.SetReadDeadline(time.Now().Add(uploadIdleTime)) // works on all our listeners
		return ctx.Err()                                              // afterwards, or this could undo the deadline of stop
	}}
	decoder := jsontext.NewDecoder(body, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

	for number := 1; ; number++ {
		u := body.next(budget.FromContext(ctx), decoder)
		if u == nil {
			return
		}
		if s.room.Acquire(ctx, u.weight()) != nil {
			u.account.Close()
			return
		}

		u.number = number
		isMalformed := u.err != nil
		s.uploads <- u
		if isMalformed {
			return
		}
	}
}

// weight returns what an upload counts for while it waits.
func (u *upload) weight() int64 { return min(int64(len(u.json)), maxPipelinedBytes) }

// next waits for an upload, and returns it with those that have arrived behind it. It returns none at the end.
func (s *uploadStream) next(ctx context.Context) (batch []*upload) {
	select {
	case u, ok := <-s.uploads:
		if !ok {
			return nil
		}
		batch = append(batch, u)
	case <-ctx.Done():
		return nil
	}

	for range len(s.uploads) {
		batch = append(batch, <-s.uploads)
	}
	for _, u := range batch {
		s.room.Release(u.weight())
	}
	return batch
}

// stop ends the reading, and drops the uploads that wait.
func (s *uploadStream) stop() {
	s.cancel()
	select {
	case <-s.finished: // a deadline in the past would end the connection
	default:
		_ = s.control.SetReadDeadline(time.Now())
	}

	for u := range s.uploads {
		u.account.Close()
	}
}

// meteredReader limits and charges the bytes that are read for one record.
type meteredReader struct {
	source       io.Reader
	beforeRecord func() error // is called before the first read for a record
	account      *budget.Account
	read         int64
	failure      error // of Read, unless the body has ended. A decoder would call it an error of syntax
}

// next returns the next JSON value of a decoder that reads from m, or nil at the end.
func (m *meteredReader) next(parent *budget.Account, decoder *jsontext.Decoder) *upload {
	u := &upload{account: parent.Child()}
	m.account = u.account
	m.read = 0

	switch value, err := decoder.ReadValue(); {
	case err == nil:
		u.json = value.Clone()
	case m.failure != nil:
		u.err = m.failure
	case errors.Is(err, io.EOF):
		u.account.Close()
		return nil
	default:
		u.err = refuse(http.StatusBadRequest, "the record is not valid JSON, so the rest of the body was not read: %.200s",
			strings.TrimPrefix(err.Error(), "jsontext: "))
	}
	return u
}

// Read implements io.Reader.
func (m *meteredReader) Read(p []byte) (n int, err error) {
	defer func() {
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			m.failure = err
		}
	}()

	if m.read == 0 {
		if err := m.beforeRecord(); err != nil {
			return 0, err
		}
	}
	if m.read >= maxBodyBytes {
		return 0, &text.LimitError{Limit: maxBodyBytes}
	}

	n, err = m.account.Request(io.NopCloser(m.source)).Read(p[:min(int64(len(p)), maxBodyBytes-m.read)])
	m.read += int64(n)
	return n, err
}
