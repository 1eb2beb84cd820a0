package recordcmd

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
)

func TestRoundsPrintInOrderUpToAnErrorOfTheRegistry(t *testing.T) {
	const failsAt, hugeAt = 2*roundRecords + 700, roundRecords + 100
	down := errors.New("the registry is down")

	decoding := &Decoding{decode: func(r *kgo.Record) (records.Decoded, error) {
		decoded := records.Decoded{Record: kgo.Record{Value: fmt.Append(nil, r.Offset)}}
		switch r.Offset {
		case hugeAt: // it ends the parallel part of its round
			decoded.Key = make([]byte, maxRoundOutput+1)
		case failsAt:
			return decoded, down
		}
		return decoded, nil
	}}

	var out bytes.Buffer
	form, _ := records.NewForm(records.FormOptions{Layout: `%v\n`})
	round := decodingRound{sink: &Sink{w: bufio.NewWriter(&out), form: form, decoding: decoding}}

	var err error
	var want strings.Builder
	for offset := int64(0); err == nil; offset++ {
		err = round.add(&kgo.Record{Offset: offset})
		if offset < failsAt {
			fmt.Fprintln(&want, offset)
		}
	}

	if flushErr := round.flush(); err != down || flushErr != nil || out.String() != want.String() {
		t.Errorf("printed %d bytes instead of %d: %v, %v", out.Len(), want.Len(), err, flushErr)
	}
}
