package queue_test

import (
	"math"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/record"
)

func jobWith(t testing.TB, timestamp int64, headers ...string) *record.Record {
	var list []record.Header
	for _, h := range headers {
		name, value, _ := strings.Cut(h, "=")
		list = append(list, record.Header{Key: []byte(name), Value: []byte(value)})
	}

	b := record.NewBuilder(nil, record.BuilderOptions{})
	b.Append(timestamp, nil, nil, list...)
	batch, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}

	var job record.Record
	if jobs := batch.Iter(nil, math.MaxInt32); !jobs.Next(&job) {
		t.Fatal(jobs.Err())
	}
	return &job
}

func TestAJobExpiresByItsOwnTimeToLiveOrElseTheQueues(t *testing.T) {
	const never = math.MaxInt64
	for _, c := range []struct {
		sent, queueTTL int64
		headers        []string
		want           int64
	}{
		{1000, 0, nil, never},
		{1000, 50, nil, 1050},
		{1000, 50, []string{"x-ttl=700"}, 1700},
		{1000, 0, []string{"X-Message-TTL=7"}, 1007},
		{1000, 50, []string{"x-ttl=soon"}, 1050},
		{1000, 50, []string{"klamm-due-q=400"}, 450}, // the scheduler was late
		{1000, 50, []string{"klamm-due-other=400"}, 1050},
		{1000, 50, []string{"klamm-due-q=9223372036854775807"}, never},
		{record.NoTimestamp, 50, nil, never},
	} {
		if got := queue.Deadline("q", jobWith(t, c.sent, c.headers...), c.queueTTL); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestAnAmbiguousTimeToLiveIsRefused(t *testing.T) {
	for _, value := range []string{"", "0", "-1", "+5", "5s", "1.5", " 5", "1_000", "\x00\x00\x13\x88", "3153600000001"} {
		if err := new(queue.TTL).Add(queue.HeaderTTL, []byte(value)); err == nil {
			t.Errorf("%q is accepted", value)
		}
	}

	if ttl := queue.TTL(5); ttl.Add(queue.HeaderMessageTTL, []byte("5")) != nil || ttl.Add(queue.HeaderTTL, []byte("6")) == nil {
		t.Error("two headers must agree, and may")
	}
}

func TestFindingADeadlineAllocatesNothing(t *testing.T) {
	job := jobWith(t, 1000, "trace-id=1", "x-ttl=700", "klamm-due-q=1800000000000")
	if n := testing.AllocsPerRun(10, func() { queue.Deadline("q", job, 0) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func FuzzHeadersOfAJob(f *testing.F) {
	f.Add("x-ttl=5", "q.later:0:3:1800000000000")
	f.Fuzz(func(t *testing.T, header, origin string) {
		if deadline := queue.Deadline("q", jobWith(t, 1000, header), 50); deadline <= 0 {
			t.Errorf("the deadline is %d", deadline)
		}

		if o, ok := queue.ParseOrigin(origin); ok {
			if again, _ := queue.ParseOrigin(o.String()); again != o {
				t.Errorf("%+v becomes %+v", o, again)
			}
		}
	})
}
