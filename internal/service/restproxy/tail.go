package restproxy

import (
	"cmp"
	"context"
	"encoding/hex"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/mirrored"
)

// maxTailPartitions keeps an event id within the size of a header.
const maxTailPartitions = 1000

// tail is a feed of one topic whose client keeps the position, as an id such as 5f3a09c1,0:15,1:7. That is the beginning of the
// topic's id, and the next offset of each partition. Only one goroutine may use it.
type tail struct {
	*feed
	topic string
	// topicID is its part of an event id.
	topicID string
	// all says that the client has chosen no partitions.
	all     bool
	indexes []int32 // in order
	next    map[int32]int64
	grown   time.Time
}

// openTail starts where the last event id says, or else where the query does. The caller must close the tail.
func (q *request) openTail(ctx context.Context, query url.Values) (*tail, error) {
	from, err := records.ParseRange(query.Get("from"), time.Now())
	if err != nil || from.To != nil {
		return nil, invalid("from: %.40q is not start, end, an offset, -N for the last records, or @TIME", query.Get("from"))
	}

	var chosen []int32
	for _, text := range query["partition"] {
		index, err := parsePartition(text)
		if err != nil {
			return nil, err
		}
		chosen = append(chosen, index)
	}

	cl, err := q.user.config.Connect(ctx)
	if err != nil {
		return nil, err
	}
	t := &tail{
		feed:  newFeed(cl, q.service.env.Memory, true),
		topic: q.PathValue("topic"),
		all:   len(chosen) == 0,
		next:  map[int32]int64{},
		grown: time.Now(),
	}
	if err := t.start(ctx, from, chosen, cmp.Or(q.Header.Get("Last-Event-ID"), query.Get("last_event_id"))); err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

func (t *tail) start(ctx context.Context, from records.Range, chosen []int32, lastID string) error {
	topic, err := lookUp(ctx, t.client, t.topic)
	if err != nil {
		return err
	}
	t.topicID = shortID(topic.ID)
	t.topicIDs[t.topic] = topic.ID

	spans, err := records.Resolve(ctx, t.client, []string{t.topic}, chosen, from, true)
	if err != nil {
		return err
	}
	if len(spans) > maxTailPartitions {
		return invalid("a stream may read %d partitions; choose some with partition=N", maxTailPartitions)
	}

	offsets := map[int32]int64{}
	for _, s := range spans {
		if s.Start > s.Next {
			return invalid("from: partition %d of %s ends at offset %d", s.Partition, t.topic, s.Next)
		}
		offsets[s.Partition] = s.Start
	}

	if lastID != "" {
		topicID, resumed, ok := parseEventID(lastID)
		if !ok {
			return invalid("%.40q is not the id of an event; leave it out to begin anew", lastID)
		}
		if topicID != t.topicID {
			if err := t.checkCopy(ctx, topicID, resumed, spans); err != nil {
				return err
			}
		}
		for index := range offsets {
			offsets[index] = resumed[index] // a partition that the id lacks is newer
		}
	}

	t.follow(offsets)
	return nil
}

// checkCopy accepts a position in another topic if a mirror has copied this one from it, and has got that far.
func (t *tail) checkCopy(ctx context.Context, topicID string, offsets map[int32]int64, spans []records.Span) error {
	topics, err := mirrored.Describe(ctx, t.client, t.topic)
	if err != nil {
		return err
	}

	isNamed := func(id [16]byte) bool { return shortID(id) == topicID }
	if len(topics) == 0 || !slices.ContainsFunc(topics[0].SourceIDs, isNamed) {
		return errRecreated(t.topic)
	}

	for _, s := range spans {
		switch {
		case offsets[s.Partition] <= s.Next:
		case topics[0].Mirror != "":
			return refuse(http.StatusServiceUnavailable, "partition %d of %s is not copied up to offset %d yet; try again",
				s.Partition, t.topic, offsets[s.Partition])
		default:
			return refuse(http.StatusGone, "partition %d of %s ends at offset %d, before the position in its original; begin anew",
				s.Partition, t.topic, s.Next)
		}
	}
	return nil
}

// shortID returns a topic's part of an event id.
func shortID(id [16]byte) string { return hex.EncodeToString(id[:4]) }

func parseEventID(id string) (topicID string, offsets map[int32]int64, ok bool) {
	topicID, list, _ := strings.Cut(id, ",")
	offsets = map[int32]int64{}
	for item := range strings.SplitSeq(list, ",") {
		index, offset, _ := strings.Cut(item, ":")
		partition, err := parsePartition(index)
		if err != nil {
			return "", nil, false
		}

		n, err := strconv.ParseUint(offset, 10, 62)
		if err != nil {
			return "", nil, false
		}
		offsets[partition] = int64(n)
	}
	return topicID, offsets, true
}

// follow adds partitions.
func (t *tail) follow(offsets map[int32]int64) {
	added := positions{}
	for index, offset := range offsets {
		added[kadm.Partition{Topic: t.topic, Partition: index}] = offset
	}
	t.add(added)

	maps.Copy(t.next, offsets)
	t.indexes = slices.Sorted(maps.Keys(t.next))
}

// grow follows new partitions from their start. It asks the cluster at most once a tick.
func (t *tail) grow(ctx context.Context) {
	if !t.all || time.Since(t.grown) < streamTick {
		return
	}
	t.grown = time.Now()

	topics, err := t.client.Admin.ListTopicsWithInternal(ctx, t.topic)
	if err != nil { // the feed reports what lasts
		return
	}

	added := map[int32]int64{}
	for index := range topics[t.topic].Partitions {
		if _, known := t.next[index]; !known {
			added[index] = 0
		}
	}
	t.follow(added)
}

// id returns the position before the next record.
func (t *tail) id() []byte {
	id := []byte(t.topicID)
	for _, index := range t.indexes {
		id = strconv.AppendInt(append(id, ','), int64(index), 10)
		id = strconv.AppendInt(append(id, ':'), t.next[index], 10)
	}
	return id
}

// idAfter notes that a record is being sent, and returns its id.
func (t *tail) idAfter(r *kgo.Record) []byte {
	t.next[r.Partition] = r.Offset + 1
	return t.id()
}

func (t *tail) close() {
	t.feed.close()
	t.client.Close()
}
