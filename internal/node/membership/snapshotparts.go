package membership

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/cluster/peer"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// partHeader comes first in the field tagged.SnapshotPart. A snapshot grows with the cluster, and a request is limited by
// socket.request.max.bytes, so a large snapshot travels in parts.
type partHeader struct {
	// Transfer is random, and keeps the parts of two leaders or of two attempts apart.
	Transfer uint64
	// Position is where the part begins in raft's message, and Total is the size of that message.
	Position, Total uint64
}

// partBytes is how much of the message a part has.
const partBytes = tagged.MaxSnapshotPartBytes - 3*8

// sendSnapshot sends the messages of a request over a connection of its own.
func (c *courier) sendSnapshot(ctx context.Context, addr string, q *wire.RaftRequest) error {
	conn, err := c.t.peers.Connect(ctx, addr)
	if err != nil {
		return err
	}
	defer conn.Close()

	for _, m := range q.Messages {
		if err := sendInParts(ctx, conn, *q, m.Data); err != nil {
			return err
		}
	}
	return nil
}

// sendInParts sends one message in requests like q.
func sendInParts(ctx context.Context, conn *peer.Conn, q wire.RaftRequest, message []byte) error {
	if len(message) <= partBytes {
		q.Messages = []wire.RaftRequestMessage{{Data: message}}
		_, err := callRaft(ctx, conn, &q)
		return err
	}

	header := partHeader{Transfer: rand.Uint64(), Total: uint64(len(message))}
	q.Messages = nil

	for part := range slices.Chunk(message, partBytes) {
		field, _ := binary.Append(nil, binary.BigEndian, header) // fails only for types without a fixed size
		q.Tags = wire.OneTag(tagged.SnapshotPart, append(field, part...))

		if _, err := callRaft(ctx, conn, &q); err != nil {
			return err
		}

		header.Position += uint64(len(part))
	}
	return nil
}

func callRaft(ctx context.Context, conn *peer.Conn, q *wire.RaftRequest) (*wire.RaftResponse, error) {
	version, body, err := conn.Call(ctx, q)
	if err != nil {
		return nil, err
	}

	a, d := new(wire.RaftResponse), wire.NewDecoder(body)
	if a.Decode(&d, version); d.Err() != nil {
		return nil, d.Err()
	}
	return a, refusal(a)
}

// snapshotAssembler joins the parts of one message at a time. A new transfer replaces an unfinished one, whose leader sends
// its snapshot again if it still leads. The memory grows with what arrives, whatever a header says.
type snapshotAssembler struct {
	mu       sync.Mutex // guards what follows
	transfer uint64
	message  []byte
}

// add takes a part, and returns the message once it is complete.
func (s *snapshotAssembler) add(field []byte) ([]wire.RaftRequestMessage, error) {
	var header partHeader
	n, err := binary.Decode(field, binary.BigEndian, &header)
	if err != nil {
		return nil, code.Errorf(code.InvalidRequest, "A part of a snapshot cannot be read: %v.", err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if header.Position == 0 {
		s.transfer, s.message = header.Transfer, nil
	}
	if header.Transfer != s.transfer || header.Position != uint64(len(s.message)) {
		return nil, code.Errorf(code.PositionOutOfRange, "Another snapshot has begun to arrive; send this one again.")
	}

	s.message = append(s.message, field[n:]...)
	if uint64(len(s.message)) < header.Total {
		return nil, nil
	}

	complete := []wire.RaftRequestMessage{{Data: s.message}}
	s.message = nil
	return complete, nil
}
