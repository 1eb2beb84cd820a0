package identity_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/identity"
)

func TestAJobHasItsSendersIDOrElseItsOrigin(t *testing.T) {
	for _, c := range []struct {
		headers []string
		id      string
		sent    int64
	}{
		{nil, "q:2:17:5000", 5000},
		{[]string{"x-message-id="}, "q:2:17:5000", 5000},
		{[]string{"x-message-id=a", "x-message-id=order 42"}, "order 42", 5000},
		{[]string{"x-message-id=a\x00"}, "sha256:ffe9aaeaa2a2d504", 5000},
		{[]string{"klamm-origin-q=q.later:0:3:1000"}, "q.later:0:3:1000", 1000},
		{[]string{"klamm-origin-q=q.later:0:3:1000", "x-message-id=a"}, "a", 1000},
		{[]string{"klamm-origin-other=other:0:3:1000"}, "q:2:17:5000", 5000}, // a worker has copied it from its own job
		{[]string{"klamm-origin-q=q\n:0:3:1000"}, "q:2:17:5000", 5000},
		{[]string{"klamm-origin-q=q:0:3"}, "q:2:17:5000", 5000},
	} {
		r := &kgo.Record{Topic: "q", Partition: 2, Offset: 17, Timestamp: time.UnixMilli(5000)}
		for _, h := range c.headers {
			name, value, _ := strings.Cut(h, "=")
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
		}

		if job := identity.Of(r); !strings.HasPrefix(job.ID, c.id) || job.Origin.Time != c.sent {
			t.Errorf("%q: got %+v, want %s at %d", c.headers, job, c.id, c.sent)
		}
	}
}
