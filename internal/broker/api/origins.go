package api

import (
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/record"
)

// A worker may copy all headers of its job to a new one, as it does for tracing. With the origin and the due time, the new job
// would have the old one's id, expire with it, and escape deduplication. So a queue keeps these headers only from those who
// send the same job again: the scheduler and klamm queue retry, which their transactional ids tell, and a redrive, which adds
// queue.HeaderResent. That header is never stored, so no worker can copy it.

// resends reports whether a transactional id belongs to the scheduler or the retries of a queue.
func (d *DelayTopics) resends(name, transactionalID string, produced *replica.Produced) bool {
	if transactionalID == "" || !produced.Transactional() {
		return false
	}

	source, isScheduler := delay.TopicOf(transactionalID)
	return isScheduler && d.feeds(source, name) || transactionalID == queue.SettlerID(name)
}

// isOwnHeader reports whether a header is one that Klamm adds to the jobs of a queue.
func isOwnHeader(key []byte, name string) bool {
	header := string(key)
	return header == queue.HeaderResent || queue.IsOriginHeader(header, name) || queue.IsDueHeader(header, name)
}

func hasOwnHeader(job *record.Record, name string) bool {
	headers := job.Headers.Iter()
	for h, ok := headers.Next(); ok; h, ok = headers.Next() {
		if isOwnHeader(h.Key, name) {
			return true
		}
	}

	return false
}

// dropCopiedHeaders replaces the batches that were produced for a queue or its delay topic by ones without copied headers.
// Their checksums have been checked.
func (d *DelayTopics) dropCopiedHeaders(p *replica.Partition, produced *replica.Produced, name string) error {
	var out []byte
	for rest := produced.Records; len(rest) > 0; {
		b, next, err := record.Next(rest)
		if err == nil {
			b, err = withoutCopiedHeaders(b, name, d.codecs, record.OutputLimit(p.Options().MaxMessageBytes))
		}
		if err != nil {
			return err
		}

		out = append(out, b...)
		rest = next
	}

	produced.Records = out
	return nil
}

// withoutCopiedHeaders returns a malformed batch as it is, so that the partition refuses it with the usual error.
func withoutCopiedHeaders(b record.Batch, name string, codecs *record.Codecs, limit int) (record.Batch, error) {
	records := b.Iter(codecs, limit)
	defer records.Close()

	var jobs []record.Record
	for job := new(record.Record); records.Next(job); {
		if job.Offset != b.BaseOffset()+int64(len(jobs)) {
			return b, nil
		}

		job.Headers = keptHeaders(job.Headers, name)
		jobs = append(jobs, *job)
	}
	if err := records.Err(); err != nil || b.LastOffset() != b.BaseOffset()+int64(len(jobs))-1 {
		return b, err
	}

	return erasure.Rebuild(new(record.Builder), codecs, b, jobs, record.NoTimestamp)
}

func keptHeaders(all record.Headers, name string) record.Headers {
	var kept, own []record.Header
	isResent := false

	headers := all.Iter()
	for h, ok := headers.Next(); ok; h, ok = headers.Next() {
		switch {
		case string(h.Key) == queue.HeaderResent:
			isResent = true
		case isOwnHeader(h.Key, name):
			own = append(own, h)
		default:
			kept = append(kept, h)
		}
	}

	if isResent {
		kept = append(kept, own...)
	}
	return record.AppendHeaders(nil, kept...)
}
