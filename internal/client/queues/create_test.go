package queues_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/kafka/sharemember"
	"github.com/klamm/klamm/internal/protocol/queue"
)

func (f fixture) describe(name string) queues.Description {
	f.Helper()
	d, err := queues.Describe(f.Context(), f.cl, name)
	f.must(nil, err)
	return d
}

func TestANewQueueHasLeasesUnlessItTurnsThemOff(t *testing.T) {
	f := newFixture(t, queues.Spec{})

	for i, c := range []struct {
		group map[string]string
		want  int64
	}{
		{nil, 1_800_000},
		{map[string]string{queues.KeyLock: "120000"}, 1_800_000},
		{map[string]string{queues.KeyLock: "20000", queue.KeyMaxRun: "60000", queues.KeyAttempts: "25"}, 60_000},
		{map[string]string{queue.KeyMaxRun: "0"}, 0},
	} {
		name := fmt.Sprint("q", i)
		f.must(queues.Create(t.Context(), f.cl, name, queues.Spec{Group: c.group, DryRun: true}))
		f.must(queues.Create(t.Context(), f.cl, name, queues.Spec{Group: c.group}))

		// Completing it changes nothing.
		f.must(f.cl.Admin.DeleteTopic(t.Context(), queues.DelayTopic(name)))
		f.must(queues.Create(t.Context(), f.cl, name, queues.Spec{}))
		if got := f.describe(name).MaxRunMs; got != c.want {
			t.Errorf("%v gives the max run %d, want %d", c.group, got, c.want)
		}
	}

	for _, key := range []string{queues.KeyAttempts, queues.KeyLock} {
		spec := queues.Spec{Group: map[string]string{key: "2000000000"}, DryRun: true}
		if _, err := queues.Create(t.Context(), f.cl, "other", spec); !strings.Contains(fmt.Sprint(err), "at most") {
			t.Errorf("%s: %v", key, err)
		}
	}
}

func TestAQueueThatSetsNoMaxRunHasLeases(t *testing.T) {
	f := newFixture(t, queues.Spec{})

	unset := []settings.Change{{Key: queue.KeyMaxRun, Op: kmsg.IncrementalAlterConfigOpDelete}}
	f.must(nil, settings.Alter(t.Context(), f.cl, kmsg.ConfigResourceTypeGroupConfig, []string{"q"}, unset, false)[0].Err)

	f.send(f.cl, "job")
	f.work(1, 1, func(job *kgo.Record) sharemember.Verdict {
		if got := sharemember.MaxRun(job); got != queue.DefaultMaxRun {
			t.Errorf("the broker's max run is %s", got)
		}
		return sharemember.Accept
	})
}

func TestAQueueRefusesAJobThatAsksForADelay(t *testing.T) {
	f := newFixture(t, queues.Spec{})

	for header, isRefused := range map[string]bool{
		"x-delay=5000": true, "X-Delay=5000": true, "x-delay=soon": true, "x-deliver-at=9000000000000": true,
		"x-delay=0": false, "x-delay=-5000": false, "x-deliver-at=1000000000000": false, "other=5000": false,
	} {
		key, value, _ := strings.Cut(header, "=")
		job := &kgo.Record{Topic: "q", Headers: []kgo.RecordHeader{{Key: key, Value: []byte(value)}}}
		if err := f.cl.ProduceSync(t.Context(), job).FirstErr(); errors.Is(err, kerr.InvalidRecord) != isRefused {
			t.Errorf("%s: %v", header, err)
		}
	}
}

func TestATopicIsAdoptedOnlyOnRequestAndWithoutHarmToItsReaders(t *testing.T) {
	f := newFixture(t, queues.Spec{})
	f.must(f.cl.Admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"retention.ms": new("3600000")}, "early"))
	f.must(f.cl.Admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": new("compact")}, "table"))

	var offsets kadm.Offsets
	offsets.AddOffset("early", 0, 0, -1)
	f.must(nil, f.cl.Admin.CommitAllOffsets(t.Context(), "audit", offsets))

	for _, c := range []struct {
		topic string
		adopt bool
		want  string
	}{
		{"early", false, "klamm queue create early --adopt"},
		{"early", true, "--keep-finished"},
		{"table", true, "it is compacted"},
		{"dlq.q", true, "it is a dead letter topic"},
	} {
		_, err := queues.Create(t.Context(), f.cl, c.topic, queues.Spec{Adopt: c.adopt})
		if refusal := failure.From(err); err == nil || !strings.Contains(refusal.Why+refusal.Try, c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}

	spec := queues.Spec{Adopt: true, Partitions: 2, Topic: map[string]string{queue.KeyKeepFinished: "86400000"}}
	f.must(queues.Create(t.Context(), f.cl, "early", spec))
	if d := f.describe("early"); d.MaxRunMs == 0 || d.Partitions != 2 || len(d.Problems) > 0 {
		t.Errorf("got %+v", d)
	}
}

func TestRetrySpanAddsThePauses(t *testing.T) {
	spans := map[int64]time.Duration{2: time.Second, 5: 15 * time.Second, 25: (4095 + 12*3000) * time.Second}
	for attempts, want := range spans {
		if got := queues.RetrySpan(attempts, time.Second, time.Hour); got != want {
			t.Errorf("%d attempts take %s, want %s", attempts, got, want)
		}
	}
}

func TestAConsumerGroupWithTheNameOfAQueueIsAProblem(t *testing.T) {
	f := newFixture(t, queues.Spec{})

	// A consumer group with this name can only begin before the queue does.
	var offsets kadm.Offsets
	offsets.AddOffset("q", 0, 0, -1)
	f.must(nil, f.cl.Admin.CommitAllOffsets(t.Context(), "taken", offsets))
	f.must(f.cl.Admin.CreateTopic(t.Context(), 1, 1, map[string]*string{queue.KeyEnable: new("true")}, "taken"))
	if problems := fmt.Sprint(f.describe("taken").Problems); !strings.Contains(problems, "klamm group delete taken") {
		t.Errorf("got %s", problems)
	}
}
