package peer

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// answerTwo reads two requests before it answers any. Each response has the id of its request as the node's id. It writes at most
// that many bytes at a time.
func answerTwo(t *testing.T, nc net.Conn, piece int) {
	var out []byte
	for range 2 {
		size := make([]byte, 4)
		if _, err := io.ReadFull(nc, size); err != nil {
			t.Error(err)
			return
		}
		frame, _ := readFrame(nc, size)
		h, body, _ := wire.ReadHeader(frame[4:])
		q, d := new(wire.MeetRequest), wire.NewDecoder(body)
		q.Decode(&d, h.Version)

		response := wire.AppendResponseHeader(nil, h.Key, h.Version, h.CorrelationID)
		response = (&wire.MeetResponse{NodeId: q.NodeId}).Append(response, h.Version)
		out = append(binary.BigEndian.AppendUint32(out, uint32(len(response))), response...)
	}

	for b := bytes.NewBuffer(out); b.Len() > 0; {
		if _, err := nc.Write(b.Next(piece)); err != nil {
			t.Error(err)
			return
		}
	}
}

func TestACallDiscardsTheResponseToItsNudge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		conn := &Conn{c: New(Options{}), nc: near}
		defer conn.Close()

		nudge := func() {
			if err := conn.Nudge(t.Context(), &wire.MeetRequest{NodeId: -1}); err != nil {
				t.Error(err)
			}
		}
		call := func(id int32) {
			version, body, err := conn.Call(t.Context(), &wire.MeetRequest{NodeId: id})
			a, d := new(wire.MeetResponse), wire.NewDecoder(body)
			if a.Decode(&d, version); err != nil || d.Done() != nil || a.NodeId != id {
				t.Errorf("call %d has the response %d: %v", id, a.NodeId, err)
			}
		}

		// The two responses are split at every place, and every other nudge comes before its call.
		for piece := 1; piece < 300; piece++ {
			var wg sync.WaitGroup
			wg.Go(func() { answerTwo(t, far, piece) })

			early := piece%2 == 0
			if early {
				nudge()
			}
			wg.Go(func() { call(int32(piece)) })
			synctest.Wait()
			if !early {
				nudge()
			}
			wg.Wait()
		}
	})
}
