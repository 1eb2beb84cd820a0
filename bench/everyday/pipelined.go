//go:build linux

package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/record"
)

const (
	// inFlight is how many requests an idempotent producer may have unanswered.
	inFlight = 5
	// produceVersion has zstd, and names topics.
	produceVersion = 8
	// sequenceAt is where a batch has the sequence number of its first record.
	sequenceAt = 53
)

// pipelined has idempotent producers that cost almost no CPU time. Each keeps five requests of 1 MB in flight, whose batches are
// encoded beforehand. The unit is a record.
func pipelined(ctx context.Context, l *load) ([]step, error) {
	return workers(4, func(int) (step, error) {
		p, err := newPipeline(ctx, l)
		if err != nil {
			return nil, err
		}

		l.onClose(p.close)
		return p.step, nil
	})
}

// pipeline is one producer's connection.
type pipeline struct {
	load *load
	conn net.Conn

	requests []encodedRequest // sent in turn
	perBatch int              // records
	sent     int              // requests
	answered int
}

// encodedRequest is a request as it goes over the wire. Its batches are parts of frame.
type encodedRequest struct {
	frame   []byte
	batches []record.Batch
}

func newPipeline(ctx context.Context, l *load) (*pipeline, error) {
	producerID, err := l.cluster.newProducerID(ctx)
	if err != nil {
		return nil, err
	}

	p := &pipeline{load: l, perBatch: l.records.countIn(stepBytes / l.partitions)}
	for range inFlight {
		request, err := p.encode(producerID)
		if err != nil {
			return nil, err
		}
		p.requests = append(p.requests, request)
	}

	if l.security == plaintext {
		p.conn, err = new(net.Dialer).DialContext(ctx, "tcp", l.address())
	} else {
		p.conn, err = (&tls.Dialer{Config: l.cluster.keys.client}).DialContext(ctx, "tcp", l.address())
	}
	return p, err
}

// encode returns a request with a batch for each partition.
func (p *pipeline) encode(producerID int64) (encodedRequest, error) {
	topic := kmsg.ProduceRequestTopic{Topic: p.load.topic}
	for partition := range int32(p.load.partitions) {
		batch, err := p.encodeBatch(producerID)
		if err != nil {
			return encodedRequest{}, err
		}
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: partition, Records: batch})
	}

	request := &kmsg.ProduceRequest{Version: produceVersion, Acks: -1, TimeoutMillis: int32(stepTimeout.Milliseconds())}
	request.Topics = append(request.Topics, topic)
	encoded := encodedRequest{frame: kmsg.NewRequestFormatter().AppendRequest(nil, request, 0)}

	rest := encoded.frame
	for _, partition := range topic.Partitions {
		rest = rest[bytes.Index(rest, partition.Records):]
		encoded.batches = append(encoded.batches, rest[:len(partition.Records)])
		rest = rest[len(partition.Records):]
	}
	return encoded, nil
}

// encodeBatch compresses as franz-go does, so that the broker has the same work as in the workload produce.
func (p *pipeline) encodeBatch(producerID int64) ([]byte, error) {
	options := record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch, Producer: &record.Producer{ID: producerID}}
	builder := record.NewBuilder(nil, options)
	for _, r := range p.load.records.take(p.perBatch) {
		var headers []record.Header
		for _, h := range r.Headers {
			headers = append(headers, record.Header{Key: []byte(h.Key), Value: h.Value})
		}
		builder.Append(time.Now().UnixMilli(), r.Key, r.Value, headers...)
	}

	plain, err := builder.Finish()
	if err != nil || p.load.codec == "none" {
		return plain, err
	}

	var batch kmsg.RecordBatch
	compressor, err := kgo.DefaultCompressor(franzCodecs[p.load.codec])
	if err := errors.Join(err, batch.ReadFrom(plain)); err != nil {
		return nil, err
	}

	compressed, codec := compressor.Compress(new(bytes.Buffer), batch.Records)
	batch.Attributes |= int16(codec)
	batch.Length += int32(len(compressed) - len(batch.Records))
	batch.Records = compressed
	return batch.AppendTo(nil), nil
}

// step fills the pipeline, and waits for the oldest answer.
func (p *pipeline) step(context.Context) (int, error) {
	if err := p.conn.SetDeadline(time.Now().Add(stepTimeout)); err != nil {
		return 0, err
	}

	for ; p.sent-p.answered < inFlight; p.sent++ {
		request := p.requests[p.sent%inFlight]
		for _, batch := range request.batches {
			binary.BigEndian.PutUint32(batch[sequenceAt:], uint32(p.sent*p.perBatch))
			batch.Seal()
		}

		if _, err := p.conn.Write(request.frame); err != nil {
			return 0, err
		}
	}

	return p.receive()
}

// receive reads an answer, and returns how many records it acknowledges.
func (p *pipeline) receive() (int, error) {
	frame, err := readFrame(p.conn, nil)
	if err != nil {
		return 0, err
	}

	response := kmsg.ProduceResponse{Version: produceVersion}
	if err := response.ReadFrom(frame[4:]); err != nil {
		return 0, err
	}
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			if err := kerr.ErrorForCode(partition.ErrorCode); err != nil {
				return 0, fmt.Errorf("partition %d: %w", partition.Partition, err)
			}
		}
	}

	records := p.perBatch * p.load.partitions
	p.answered++
	p.load.written.Add(int64(records))
	return records, nil
}

// close waits for the last answers. If one fails, the load finds more records than were acknowledged.
func (p *pipeline) close() {
	err := p.conn.SetDeadline(time.Now().Add(stepTimeout))
	for err == nil && p.answered < p.sent {
		_, err = p.receive()
	}

	_ = p.conn.Close()
}

// readFrame reads a request or a response without its length. It reuses memory if that is large enough.
func readFrame(r io.Reader, memory []byte) ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, err
	}

	size := int(binary.BigEndian.Uint32(length[:]))
	if cap(memory) < size {
		memory = make([]byte, size)
	}

	_, err := io.ReadFull(r, memory[:size])
	return memory[:size], err
}

// newProducerID returns an id with the epoch 0.
func (c *cluster) newProducerID(ctx context.Context) (id int64, err error) {
	if c.isLimit() {
		return 0, nil
	}

	err = await(ctx, func(ctx context.Context) error {
		response, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, c.client)
		if err != nil {
			return err
		}

		id = response.ProducerID
		return kerr.ErrorForCode(response.ErrorCode)
	})
	return id, err
}
