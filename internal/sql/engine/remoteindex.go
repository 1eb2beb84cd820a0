package engine

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/exec"
)

// IndexPath is the route at which a server reads the indexes of its views for other servers. docs/reference/format/views.md
// describes it.
const IndexPath = "/v1/view-index"

const (
	// indexAnswerTimeout is how long the other server may take to begin its answer. The topics are read instead afterwards.
	indexAnswerTimeout = 2 * time.Second
	// indexFrameTimeout is how long it may pause after that.
	indexFrameTimeout = 30 * time.Second
	// maxIndexFrameBytes limits a frame, which has a key, a value or the header.
	maxIndexFrameBytes = exec.ViewBatchBytes
)

// IndexRequest asks for records of a view.
type IndexRequest struct {
	// Snapshot is from the header of an answer that is being held. Without it, the server takes the latest cut of Views.
	Snapshot string       `json:"snapshot,omitempty"`
	Views    []WantedView `json:"views,omitempty"`
	// Topic is the view to read. Without it, the answer has only a header, and holds the snapshot until the client leaves.
	Topic string `json:"topic,omitempty"`
	// Keys is null for all records.
	Keys [][]byte `json:"keys"`
}

// WantedView names a view, and a Status.Written that it is known to have reached.
type WantedView struct {
	Application string `json:"application"`
	Topic       string `json:"topic"`
	TopicID     []byte `json:"topicId"`
	Written     int64  `json:"written"`
}

// indexHeader is the first frame of an answer.
type indexHeader struct {
	Snapshot string           `json:"snapshot,omitempty"`
	Written  map[string]int64 `json:"written"`
}

// remoteReading reads some views of one pool from the server that runs it, with the user's login.
type remoteReading struct {
	engine *Engine
	client *http.Client
	server string
	views  []WantedView

	// These are set by hold.
	snapshot string
	written  map[string]int64
	close    func()
}

// newRemoteReading returns nil unless another server may have the views.
func (q *Query) newRemoteReading(ctx context.Context, views []awaitedView) *remoteReading {
	peers, server := q.engine.Peers, views[0].progress.Server
	if peers == nil || q.web == nil || server == "" || !peers.MayAsk(ctx, server) {
		return nil
	}

	r := &remoteReading{engine: q.engine, client: q.web, server: server, close: func() {}}
	for _, v := range views {
		topic := v.Plan.Sink.Topic
		id := q.topicIDs[topic]
		wanted := WantedView{Application: v.Application, Topic: topic, TopicID: id[:], Written: v.progress.Written}
		r.views = append(r.views, wanted)
	}
	return r
}

// hold makes the server keep a snapshot for all reads, until close.
func (r *remoteReading) hold(ctx context.Context) error {
	answer, header, err := r.ask(ctx, IndexRequest{Views: r.views})
	if err == nil {
		r.snapshot, r.written = header.Snapshot, header.Written
		r.close = answer.close
	}

	return err
}

func (r *remoteReading) indexOf(topic string) exec.ViewIndex {
	return func(ctx context.Context, keys [][]byte, each func(key, value []byte) error) error {
		answer, _, err := r.ask(ctx, IndexRequest{Snapshot: r.snapshot, Views: r.views, Topic: topic, Keys: keys})
		if err != nil {
			return materialize.ErrNoIndex
		}
		defer answer.close()

		for key, value, count := []byte(nil), []byte(nil), 0; ; count++ {
			key, err = answer.frame(key)
			if err == nil {
				value, err = answer.frame(value)
			}

			switch {
			case err != nil && count == 0:
				return materialize.ErrNoIndex
			case err != nil:
				return errors.Join(context.Cause(ctx), fmt.Errorf("the server that has the view in topic %s has stopped "+
					"answering: %w; run the query again", topic, err))
			case len(value) == 0: // the end
				return nil
			}

			if err := each(key, value); err != nil {
				return err
			}
		}
	}
}

// ask sends a request, and reads the header of its answer.
func (r *remoteReading) ask(ctx context.Context, request IndexRequest) (_ *indexAnswer, header indexHeader, err error) {
	asked, cancel := context.WithCancel(ctx)
	answer := &indexAnswer{timeout: time.AfterFunc(indexAnswerTimeout, cancel), cancel: cancel}
	defer func() {
		if err != nil {
			answer.close()
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, materialize.ErrNoIndex) {
			r.engine.Peers.NoteFailure(r.server, err)
		}
	}()

	body, _ := json.Marshal(request) // plain data
	post, err := http.NewRequestWithContext(asked, http.MethodPost, r.server+IndexPath, bytes.NewReader(body))
	if err != nil {
		return nil, header, err
	}
	post.Header.Set("Content-Type", "application/json")

	response, err := r.client.Do(post)
	if err != nil {
		return nil, header, err
	}

	answer.body, answer.frames = response.Body, bufio.NewReaderSize(answer, 32<<10)
	switch response.StatusCode {
	case http.StatusOK:
	case http.StatusConflict, http.StatusForbidden, http.StatusRequestEntityTooLarge: // these concern only this request
		return nil, header, materialize.ErrNoIndex
	default:
		return nil, header, errors.New("it has answered " + response.Status)
	}

	text, err := answer.frame(nil)
	if err == nil {
		err = json.Unmarshal(text, &header)
	}
	return answer, header, err
}

// indexAnswer reads the frames of an answer.
type indexAnswer struct {
	body    io.ReadCloser // nil before the response
	frames  *bufio.Reader
	timeout *time.Timer
	cancel  func()
}

// Read implements io.Reader. The timeout runs only here, because the query may take long for a row.
func (a *indexAnswer) Read(p []byte) (int, error) {
	a.timeout.Reset(indexFrameTimeout)
	defer a.timeout.Stop()

	return a.body.Read(p)
}

func (a *indexAnswer) frame(buffer []byte) ([]byte, error) { return readFrame(a.frames, buffer) }

func (a *indexAnswer) close() {
	a.timeout.Stop()
	a.cancel()
	if a.body != nil {
		_ = a.body.Close()
	}
}

// readFrame returns the bytes after a length. It reuses buffer, which may be nil.
func readFrame(r *bufio.Reader, buffer []byte) ([]byte, error) {
	size, err := binary.ReadUvarint(r)
	if err != nil {
		return nil, err
	}
	if size > maxIndexFrameBytes {
		return nil, fmt.Errorf("a frame has %d bytes", size)
	}

	buffer = append(buffer[:0], make([]byte, size)...)
	_, err = io.ReadFull(r, buffer)
	return buffer, err
}

func writeFrame(w *bufio.Writer, data []byte) error {
	_, _ = w.Write(binary.AppendUvarint(w.AvailableBuffer(), uint64(len(data)))) // an error stays for the next write
	_, err := w.Write(data)
	return err
}
