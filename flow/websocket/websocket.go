// Package websocket has a source and a sink of package flow for WebSockets. Accept or dial the connection with
// github.com/coder/websocket, which also checks origins and limits the size of messages.
//
// Each element is one message. A string is a text message, a []byte is a binary message, and any other type is JSON in a text message.
package websocket

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/coder/websocket"

	"github.com/klamm/klamm/flow"
)

// From returns a source of the messages of a connection. It is complete when either side closes the connection normally, and fails
// on a message that it cannot decode. If its run ends while it waits for a message, the connection is closed.
func From[T any](conn *websocket.Conn) flow.Source[T] {
	return flow.Open(func(context.Context) (flow.Reader[T], error) { return reader[T]{conn}, nil })
}

// To returns a sink that writes to a connection, and does not close it. An element is finished when it is written, which does not
// prove that the peer has it. Something must read from the connection, or pings get no answer: see Conn.CloseRead.
func To[T any](conn *websocket.Conn) flow.Sink[T] {
	return flow.ForEach(func(ctx context.Context, value T) error {
		kind, data, err := encode(value)
		if err != nil {
			return fmt.Errorf("encode a WebSocket message: %w", err)
		}
		if err := conn.Write(ctx, kind, data); err != nil {
			return writeError{err}
		}
		return nil
	})
}

// Serve runs both directions of a connection: what the peer sends goes to incoming, and outgoing goes to the peer. When either
// direction ends, Serve closes the connection and waits for the other. After a normal close, incoming finishes the messages that it
// has, and Serve returns nil. After an error, the peer gets the status 1011 if it can still be told, but never the error's text.
func Serve[In, Out any](ctx context.Context, conn *websocket.Conn, incoming flow.Sink[In], outgoing flow.Source[Out]) error {
	reading, stopReading := context.WithCancelCause(ctx)
	defer stopReading(nil)
	writing, stopWriting := context.WithCancel(ctx)
	defer stopWriting()

	var wg sync.WaitGroup
	var outErr error
	wg.Go(func() {
		err := outgoing.To(writing, To[Out](conn))
		// The reader knows better why a connection has ended.
		if _, gone := errors.AsType[writeError](err); gone || err == context.Canceled && writing.Err() != nil {
			return
		}
		outErr = err
		closeAfter(conn, err)
		if err != nil {
			stopReading(err)
		}
	})
	inErr := From[In](conn).To(reading, incoming)
	closeAfter(conn, inErr)
	stopWriting()
	wg.Wait()
	if outErr != nil {
		return outErr
	}
	return inErr
}

// closeAfter closes a connection with the status for the result of a run. The connection may be closed already.
func closeAfter(conn *websocket.Conn, err error) {
	status := websocket.StatusNormalClosure
	if err != nil {
		status = websocket.StatusInternalError
	}
	_ = conn.Close(status, "")
}

type writeError struct{ err error }

func (e writeError) Error() string { return "write to the WebSocket: " + e.err.Error() }
func (e writeError) Unwrap() error { return e.err }

type reader[T any] struct{ conn *websocket.Conn }

func (r reader[T]) Read(ctx context.Context) (value T, ack func(), err error) {
	_, data, err := r.conn.Read(ctx)
	if isNormalClose(err) {
		return value, nil, io.EOF
	}
	if err != nil {
		return value, nil, fmt.Errorf("read from the WebSocket: %w", err)
	}
	switch target := any(&value).(type) {
	case *string:
		*target = string(data)
	case *[]byte:
		*target = data
	default:
		if err := json.Unmarshal(data, target); err != nil {
			return value, nil, fmt.Errorf("a WebSocket message is not JSON for %T: %w", value, err)
		}
	}
	return value, nil, nil
}

func (reader[T]) Close() error { return nil }

func isNormalClose(err error) bool {
	switch websocket.CloseStatus(err) {
	case websocket.StatusNormalClosure, websocket.StatusGoingAway, websocket.StatusNoStatusRcvd:
		return true
	case -1:
		return errors.Is(err, net.ErrClosed)
	}
	return false
}

func encode[T any](value T) (websocket.MessageType, []byte, error) {
	switch source := any(&value).(type) {
	case *string:
		return websocket.MessageText, []byte(*source), nil
	case *[]byte:
		return websocket.MessageBinary, *source, nil
	}
	data, err := json.Marshal(value)
	return websocket.MessageText, data, err
}
