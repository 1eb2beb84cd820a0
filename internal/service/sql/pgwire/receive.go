package pgwire

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/sqlstate"
)

const (
	readAheadChunks = 8
	chunkBytes      = 8 << 10
	// headerBytes is the type and the length of a message.
	headerBytes = 5
	// messageCopies is how often the text of a message is in memory while it is handled.
	messageCopies = 4
)

var errMessageTooLarge = sqlstate.ProgramLimitExceeded.Errorf(
	"the limit for a message is %d bytes; send fewer or smaller statements at once",
	MaxMessageBytes)

// inbox reads the messages of a client that has logged in. It reads ahead, so that a statement with nothing to send notices that
// its client is gone.
type inbox struct {
	ctx     context.Context
	chunks  chan []byte
	rest    []byte
	buffer  *bufio.Reader // of chunks
	message io.LimitedReader
	decoder *pgproto3.Backend // of message
	// gone is closed when the client has hung up.
	gone chan struct{}
}

// openInbox starts reading. stop closes the socket. Receiving fails once ctx has ended.
func openInbox(ctx context.Context, socket net.Conn) (in *inbox, stop func()) {
	in = &inbox{ctx: ctx, chunks: make(chan []byte, readAheadChunks), gone: make(chan struct{})}
	in.buffer = bufio.NewReaderSize(in, headerBytes)
	in.message.R = in.buffer
	in.decoder = pgproto3.NewBackend(&in.message, io.Discard)

	var reading sync.WaitGroup
	reading.Go(func() {
		defer close(in.chunks)
		defer close(in.gone)

		for buffer := make([]byte, chunkBytes); ; {
			n, err := socket.Read(buffer)
			in.chunks <- append([]byte(nil), buffer[:n]...)
			if err != nil {
				return
			}
		}
	})

	return in, func() {
		socket.Close()
		for range in.chunks {
		}
		reading.Wait()
	}
}

// Read implements io.Reader.
func (in *inbox) Read(b []byte) (int, error) {
	for len(in.rest) == 0 {
		select {
		case chunk, open := <-in.chunks:
			if !open {
				return 0, io.EOF
			}
			in.rest = chunk
		case <-in.ctx.Done():
			return 0, io.EOF
		}
	}

	n := copy(b, in.rest)
	in.rest = in.rest[n:]
	return n, nil
}

// refusedMessage is a message that the budget had no room for.
type refusedMessage struct {
	pgproto3.FrontendMessage // nil
	isQuery                  bool
	reason                   error
}

// receive returns the next message, or a *refusedMessage, and charges an account for it. The error is io.EOF or
// io.ErrUnexpectedEOF if the client has left.
func (in *inbox) receive(account *budget.Account) (pgproto3.FrontendMessage, error) {
	const largeMessage = 64 << 10

	header, err := in.buffer.Peek(headerBytes)
	if err != nil {
		return nil, err
	}
	kind := header[0]
	size := 1 + int64(binary.BigEndian.Uint32(header[1:]))
	in.message.N = max(size, headerBytes)

	if size-headerBytes > MaxMessageBytes {
		return nil, errMessageTooLarge
	}

	// The session's own charge covers a small message, so that Sync and Terminate are never refused.
	if size > chunkBytes {
		if refusal := account.Charge("the message", messageCopies*size); refusal != nil {
			return &refusedMessage{isQuery: kind == 'Q', reason: refusal}, in.discard()
		}
	}

	decoder := in.decoder
	if size > largeMessage { // a decoder keeps its last message of each type
		decoder = pgproto3.NewBackend(&in.message, io.Discard)
	}

	return decoder.Receive()
}

// discard reads the rest of the current message.
func (in *inbox) discard() error {
	_, err := io.Copy(io.Discard, &in.message)
	return err
}
