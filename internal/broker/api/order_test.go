package api

import (
	"context"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// A producer has several batches under way while this broker learns that it leads the partition. If the second one were taken after the
// first one had been refused, the producer could never send the first one (KAFKA-15591).
func TestABatchIsNotTakenBeforeTheOneThatWasRefused(t *testing.T) {
	b := newBench(t, nil)
	send := func(producer int64, sequence int32, want code.Error) {
		t.Helper()
		r := new(rpc.Reply)
		body := b.produceCall(5, record.BuilderOptions{Producer: &record.Producer{ID: producer, Sequence: sequence}})
		b.apis[keyProduce].Run(context.Background(), []rpc.Call{{Conn: b.conn, Header: wire.Header{Key: keyProduce, Version: 13}, Body: body, Arrived: time.Now()}}, []*rpc.Reply{r})
		b.conn.Scratch = nil // as the server does when the connection is idle
		a, d := wire.NewProduceResponse(), wire.NewDecoder(r.Buf)
		if a.Decode(&d, 13); d.Done() != nil {
			t.Fatal(d.Done())
		}
		if got := code.Error(a.Responses[0].PartitionResponses[0].ErrorCode); got != want {
			t.Errorf("sequence number %d of producer %d: answered %v, want %v", sequence, producer, got, want)
		}
	}
	const first, going = 7, 8 // producers: one begins, and one has written to a topic of that name before
	send(first, 0, code.UnknownTopicId)
	send(going, 4, code.UnknownTopicId)
	b.apply(topicRecords("new", 5, 1)...)
	send(first, 1, code.OutOfOrderSequenceNumber)
	send(first, 2, code.OutOfOrderSequenceNumber)
	send(going, 5, code.OutOfOrderSequenceNumber)
	for sequence := range int32(3) {
		send(first, sequence, code.None)
		send(going, 4+sequence, code.None)
	}
}
