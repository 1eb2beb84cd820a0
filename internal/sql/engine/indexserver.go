package engine

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/kafka/materialize"
)

// longestHold limits how long another server keeps a snapshot. Its query then reads the topics.
const longestHold = 10 * time.Minute

// Peers are the other servers of a service. It is safe for concurrent use.
type Peers interface {
	// MayAsk reports whether a URL is that of another server, which may get the user's credentials and has not just failed.
	MayAsk(ctx context.Context, url string) bool
	// NoteFailure says that a server could not be asked.
	NoteFailure(url string, err error)
}

// servedReading is a cut of some views that another server reads.
type servedReading struct {
	*materialize.Reading
	indexes map[string]*materialize.Index // by topic
}

// ServeIndex answers the request of another server, with the rights of the session's user. It writes nothing before it has
// checked those. It returns materialize.ErrNoIndex unless this process has the cut. flush sends what was written to w.
func (s *Session) ServeIndex(ctx context.Context, request IndexRequest, w io.Writer, flush func() error) error {
	if err := s.authorizeIndex(ctx, request); err != nil {
		return err
	}

	reading, err := s.servedReading(ctx, request)
	if err != nil {
		return err
	}
	defer reading.Close()

	header := indexHeader{Written: map[string]int64{}}
	for _, v := range request.Views {
		header.Written[v.Topic] = reading.Written(reading.indexes[v.Topic])
	}

	out := bufio.NewWriterSize(w, 32<<10)
	if request.Topic == "" {
		return s.holdReading(ctx, reading, header, out, flush)
	}

	index := reading.indexes[request.Topic]
	if index == nil {
		return materialize.ErrNoIndex
	}

	_ = writeHeader(out, header) // an error stays for the next write
	writeRecord := func(key, value []byte) error {
		_ = writeFrame(out, key)
		return writeFrame(out, value)
	}
	if err := LocalIndex(reading.Reading, index)(ctx, request.Keys, writeRecord); err != nil {
		return err
	}

	_ = writeRecord(nil, nil)
	return out.Flush()
}

// authorizeIndex checks that the user may read all views of a request, and that it is about this cluster's topics.
func (s *Session) authorizeIndex(ctx context.Context, request IndexRequest) error {
	current, _ := s.Store.Current()
	x := s.newExecution(ctx, current)

	isListed := request.Topic == ""
	for _, v := range request.Views {
		isListed = isListed || v.Topic == request.Topic
		if request.Snapshot != "" && v.Topic != request.Topic {
			continue
		}

		topic, err := x.guard.authorize(v.Topic, kmsg.ACLOperationRead)
		if err != nil {
			return err
		}
		if !bytes.Equal(topic.ID[:], v.TopicID) {
			return materialize.ErrNoIndex
		}
	}

	if !isListed || s.IndexOf == nil {
		return materialize.ErrNoIndex
	}
	return nil
}

// servedReading returns the snapshot that a request names, or else the latest. The caller must close it.
func (s *Session) servedReading(ctx context.Context, request IndexRequest) (servedReading, error) {
	if request.Snapshot != "" {
		held, _ := s.heldReadings.Load(request.Snapshot)
		reading, isHeld := held.(servedReading)
		if isHeld {
			reading.Reading = reading.Share()
		}
		if reading.Reading == nil {
			return reading, materialize.ErrNoIndex
		}
		return reading, nil
	}

	current, _ := s.Store.Current()
	reading := servedReading{indexes: map[string]*materialize.Index{}}
	atLeast := map[*materialize.Index]int64{}

	for _, v := range request.Views {
		// The user's rights are those on the topic, so the index must be that of its writer.
		q := current.ViewOfTopic(v.Topic)
		if q == nil || q.Application != v.Application {
			return reading, materialize.ErrNoIndex
		}

		index := s.IndexOf(q)
		reading.indexes[v.Topic], atLeast[index] = index, v.Written
	}

	var err error
	reading.Reading, err = materialize.OpenReading(ctx, atLeast)
	return reading, err
}

// holdReading lets other requests read a snapshot until the client leaves.
func (s *Session) holdReading(
	ctx context.Context, r servedReading, header indexHeader, out *bufio.Writer, flush func() error,
) error {
	header.Snapshot = rand.Text()
	s.heldReadings.Store(header.Snapshot, r)
	defer s.heldReadings.Delete(header.Snapshot)

	_ = writeHeader(out, header) // an error stays for the flush
	if err := out.Flush(); err != nil {
		return err
	}
	if err := flush(); err != nil {
		return err
	}

	select {
	case <-ctx.Done():
	case <-time.After(longestHold):
	}
	return nil
}

func writeHeader(out *bufio.Writer, header indexHeader) error {
	text, _ := json.Marshal(header) // plain data
	return writeFrame(out, text)
}
