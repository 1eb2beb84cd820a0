package restproxy

import (
	"context"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// noticeHeader tells the client of a poll about records that it has missed.
	noticeHeader = "Klamm-Notice"
	// printedBytes is the size after which a response or a write to a stream takes no further record.
	printedBytes = 4 << 20
)

// poll returns the next records of an instance. They count as delivered only once the response is written.
func poll(ctx context.Context, q *request, i *instance) (any, error) {
	wait, maxBytes, err := q.readPoll(i.settings)
	if err != nil {
		return nil, err
	}
	source := i.source()
	if source == nil {
		return nil, refuse(codeIllegalState, "the instance has no partitions; POST to its subscription or its assignments first")
	}

	if i.consumer != nil {
		i.consumer.awaitJoin(ctx)
		if err := i.consumer.autoCommit(ctx); err != nil { // the client has asked for more, so it is done with the last records
			return nil, err
		}
	}

	waiting, cancel := context.WithTimeout(q.Context(), wait)
	defer cancel()
	next, err := source.peek(waiting)
	if err != nil {
		return nil, err
	}
	if i.member != nil {
		next = printableFirst(q.Context(), i, next)
	}
	if next, err = limitPoll(next, i.settings.maxRecords, maxBytes); err != nil {
		return nil, err
	}

	body, printed, err := printArray(q.Context(), i.printer, next)
	for budget.IsTemporary(err) && backoff.Sleep(waiting, memoryPause) {
		body, printed, err = printArray(q.Context(), i.printer, next)
	}
	if err != nil {
		if i.member != nil && problemOf(err).Code == codeWrongFormat { // the client can reject it, or the next poll releases it
			source.advance(next[:1])
		}
		return nil, err
	}

	if notices := source.takeNotices(); len(notices) > 0 {
		q.w.Header().Set(noticeHeader, strings.Join(notices, "; "))
		q.service.env.Logger.Warn("a consumer instance has missed records", "event", "rest_records_missed",
			"group", i.key.group, "instance", i.key.name, "reason", notices[0])
	}
	if q.Context().Err() != nil {
		return answered{}, nil
	}

	control := http.NewResponseController(q.w)
	_ = control.SetWriteDeadline(time.Now().Add(sendTimeout)) // works on all our listeners
	q.respond(i.settings.format.mediaType(), body)
	if control.Flush() == nil {
		source.advance(next[:printed])
		q.service.metrics.delivered.Add(float64(printed))
	}
	return answered{}, nil
}

// printableFirst moves a share group's malformed records to the end.
func printableFirst(ctx context.Context, i *instance, next []*kgo.Record) []*kgo.Record {
	for _, r := range next {
		trial, account := budget.Scope(ctx)
		_, err := i.printer.appendCharged(trial, nil, r)
		account.Close()

		if err != nil && problemOf(err).Code == codeWrongFormat {
			i.member.postpone(r)
		}
	}

	next, _ = i.member.pending()
	return next
}

// readPoll returns how long a poll waits, and how many bytes of keys and values it may return.
func (q *request) readPoll(s consumerSettings) (wait time.Duration, maxBytes int64, err error) {
	var others []string
	for accepted := range strings.SplitSeq(q.Header.Get("Accept"), ",") {
		name, ok := embeddedFormat(mediaType(strings.TrimSpace(accepted)))
		if !ok || name == string(s.format) {
			others = nil
			break
		}
		others = append(others, name)
	}
	if len(others) > 0 {
		return 0, 0, refuse(codeWrongFormat, "the request accepts the format %.40s, but the instance has %s; send Accept: %s",
			others[0], s.format, s.format.mediaType())
	}

	ms, err := q.number("timeout", s.pollTime.Milliseconds())
	if err != nil {
		return 0, 0, err
	}
	maxBytes, err = q.number("max_bytes", math.MaxInt64)
	return time.Duration(min(ms, maxPollTime.Milliseconds())) * time.Millisecond, maxBytes, err
}

// limitPoll returns the first records that fit into limits. maxRecords may be 0.
func limitPoll(next []*kgo.Record, maxRecords int, maxBytes int64) ([]*kgo.Record, error) {
	if maxRecords > 0 {
		next = next[:min(len(next), maxRecords)]
	}

	var bytes int64
	for i, r := range next {
		bytes += int64(len(r.Key) + len(r.Value))
		if bytes > maxBytes && i == 0 { // empty responses would hide that the client is stuck
			return nil, invalid("the next record has %d bytes, and max_bytes is %d; raise it", bytes, maxBytes)
		}
		if bytes > maxBytes {
			return next[:i], nil
		}
	}
	return next, nil
}

// printArray returns the first records as an array, and their number. It fails only if it cannot print the first.
func printArray(ctx context.Context, p printer, next []*kgo.Record) (body []byte, printed int, err error) {
	body = []byte{'['}
	for _, r := range next {
		before := body
		if printed > 0 {
			body = append(body, ',')
		}

		if body, err = p.appendCharged(ctx, body, r); err != nil {
			body = before
			break
		}
		printed++
		if len(body) > printedBytes {
			break
		}
	}

	if printed == 0 && err != nil {
		return nil, 0, err
	}
	return append(body, ']'), printed, nil
}

// appendCharged is append with a charge to the account of ctx.
func (p printer) appendCharged(ctx context.Context, b []byte, r *kgo.Record) ([]byte, error) {
	line, err := p.append(ctx, b, r)
	if err == nil {
		err = charge(ctx, "the response", 2*int64(len(line)-len(b))) // the buffer grows
	}
	if err != nil {
		return b, err
	}
	return line, nil
}
