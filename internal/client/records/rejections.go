package records

import (
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// maxProduceResponse is the size above which a response is not inspected.
const maxProduceResponse = 16 << 20

// rejection is a broker's answer to a batch with an invalid record.
type rejection = kmsg.ProduceResponseTopicPartition

// responseTap is a connection that keeps the first rejection and the last error message in the produce responses on it. The client
// library passes on only the error code, and sending the records again to get the message could write them.
type responseTap struct {
	net.Conn
	first   *atomic.Pointer[rejection]
	last    *atomic.Pointer[string] // the name of the error and the broker's message
	version atomic.Int32            // of the last produce request; 0 before the first, and -1 once the tap has given up
	unread  []byte
}

// Write implements net.Conn. The library writes each request with one call.
func (t *responseTap) Write(request []byte) (int, error) {
	if len(request) >= 8 && binary.BigEndian.Uint16(request[4:]) == uint16(kmsg.Produce) {
		t.version.CompareAndSwap(0, int32(binary.BigEndian.Uint16(request[6:])))
	}
	return t.Conn.Write(request)
}

// Read implements net.Conn.
func (t *responseTap) Read(p []byte) (int, error) {
	n, err := t.Conn.Read(p)
	version := t.version.Load()
	if version <= 0 || t.first.Load() != nil {
		return n, err
	}
	t.unread = append(t.unread, p[:n]...)
	for len(t.unread) >= 4 {
		size := binary.BigEndian.Uint32(t.unread)
		if size > maxProduceResponse {
			t.version.Store(-1)
			break
		}
		end := 4 + int(size)
		if len(t.unread) < end {
			break
		}
		t.inspect(t.unread[4:end], int16(version))
		t.unread = append(t.unread[:0], t.unread[end:]...)
	}
	return n, err
}

func (t *responseTap) inspect(frame []byte, version int16) {
	response := kmsg.ProduceResponse{Version: version}
	header := kbin.Reader{Src: frame}
	header.Int32() // the correlation id
	if response.IsFlexible() {
		kmsg.SkipTags(&header)
	}
	if response.ReadFrom(header.Src) != nil { // such as the response to a new login
		return
	}
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			if message := client.Deref(partition.ErrorMessage); partition.ErrorCode != 0 && message != "" {
				t.last.Store(new(kerr.TypedErrorForCode(partition.ErrorCode).Message + ": " + message))
			}
			if partition.ErrorCode == kerr.InvalidRecord.Code {
				t.first.CompareAndSwap(nil, &partition)
				return
			}
		}
	}
}

// topicPartition identifies a partition.
type topicPartition struct {
	topic     string
	partition int32
}

// explainInvalid adds the broker's reason and a remedy to the failure for an invalid record. The caller holds w.mu.
func (w *Writer) explainInvalid(f *failure.Error, to string) {
	f.Try = "records of a compacted topic need keys, such as -f '%k\\t%v\\n'; see klamm topic config " + to
	rejected := w.refusals().rejected.Load()
	if rejected == nil {
		return
	}
	// Responses name topics by id, so the records are only known if one topic has a failure in that partition.
	var numbers []int64
	topics := 0
	for at, failed := range w.invalid {
		if at.partition == rejected.Partition {
			numbers, to = failed, at.topic
			topics++
		}
	}
	var reasons []string
	for _, record := range rejected.ErrorRecords {
		if i := int(record.RelativeOffset); topics == 1 && i >= 0 && i < len(numbers) && record.ErrorMessage != nil {
			reasons = append(reasons, fmt.Sprintf("record %d: %s", numbers[i], *record.ErrorMessage))
		}
	}
	const maxReasons = 10
	reason := strings.Join(reasons[:min(len(reasons), maxReasons)], "\n")
	if reason == "" {
		reason = client.Deref(rejected.ErrorMessage)
	}
	if reason == "" {
		return
	}
	f.Why = kerr.InvalidRecord.Message + ": the broker refuses a whole batch if one record is invalid\n" + reason
	switch lower := strings.ToLower(reason); {
	case strings.Contains(lower, "compacted"):
	case strings.Contains(lower, "schema"):
		f.Try = fmt.Sprintf("klamm produce %s --encode converts JSON with the topic's schema, and --encode-key converts keys; "+
			"klamm topic config %[1]s shows what the topic validates", humanize.Quote(to))
	default:
		f.Try = "correct the record, or see klamm topic config " + humanize.Quote(to)
	}
}
