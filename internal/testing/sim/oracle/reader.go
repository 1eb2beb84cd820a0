package oracle

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// reader follows the committed records of the output and of the processing log, or the rows of a push query.
type reader struct {
	r *run
	// stop ends the reading until the next start.
	stop func()

	mu      sync.Mutex // guards records
	records []record
}

// start reads the topics from their beginning. The records of an earlier start stay.
func (rd *reader) start() {
	topics := []string{output}
	if rd.r.isSQL() {
		topics = append(topics, processingLog)
	}
	client := rd.r.connect(kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(kgo.ReadCommitted()))

	ctx, cancel := context.WithCancel(context.Background())
	var reading sync.WaitGroup
	reading.Go(func() {
		for ctx.Err() == nil {
			client.PollFetches(ctx).EachRecord(rd.add)
		}
	})

	rd.stop = sync.OnceFunc(func() {
		cancel()
		reading.Wait()
		client.Close()
	})
}

func (rd *reader) add(in *kgo.Record) {
	if in.Topic == processingLog {
		rd.r.journal.note(processingLog, notice{warned, string(in.Value)})
		return
	}

	rd.keep(rd.r.decodeOutput(in, rd.decode))
}

// decodeOutput returns an output record in the batch's form.
func (p *program) decodeOutput(in *kgo.Record, decode func([]byte, *row) error) record {
	out := record{key: string(in.Key), deleted: in.Value == nil}
	if p.keyOf != nil {
		out.key = p.keyOf(in.Key)
	}
	if !out.deleted && decode(in.Value, &out.row) != nil {
		out = record{key: fmt.Sprintf("unreadable value %q", in.Value), row: row{N: 1}}
	}
	return out
}

func (rd *reader) decode(value []byte, to *row) error {
	if rd.r.usesAvro {
		return rd.r.schemas.decode(value, to)
	}
	return json.Unmarshal(value, to)
}

func (rd *reader) keep(out record) {
	rd.mu.Lock()
	defer rd.mu.Unlock()
	rd.records = append(rd.records, out)
}

// count returns how many records were read.
func (rd *reader) count() int {
	rd.mu.Lock()
	defer rd.mu.Unlock()
	return len(rd.records)
}

func (rd *reader) result() result {
	rd.mu.Lock()
	records := slices.Clone(rd.records)
	rd.mu.Unlock()

	if rd.r.isTable {
		records = latest(records)
	}
	if rd.r.hazard.atLeastOnce {
		return rd.r.withoutRepeats(resultOf(records))
	}
	return resultOf(records)
}
