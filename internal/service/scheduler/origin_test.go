package scheduler

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/delay"
	jobqueue "github.com/klamm/klamm/internal/protocol/queue"
)

func (f *fixture) setTargetConfig(key, value string) {
	f.t.Helper()
	altered, err := f.cl.Admin.AlterTopicConfigs(f.t.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, target)
	f.check(err)
	f.check(altered[0].Err)
}

// headersOf prints the headers of a record.
func headersOf(r *kgo.Record) (text string) {
	for _, h := range r.Headers {
		text += fmt.Sprintf("%s=%s;", h.Key, h.Value)
	}
	return text
}

func TestADelayedJobSaysWhereItWasSentAndWhenItWasDue(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.setTargetConfig(jobqueue.KeyEnable, "true")
		f.createLater()
		f.start(Options{})

		sent := time.Now().UnixMilli()
		job := f.record(5 * time.Second)
		job.Headers = append(job.Headers, kgo.RecordHeader{Key: jobqueue.DueHeader(target), Value: []byte("7")})
		f.send(job)
		f.await(1)

		want := fmt.Sprintf("klamm-origin-orders=orders.later:1:0:%d;klamm-due-orders=%d;", sent, sent+5000)
		if got := headersOf(f.arrived["0"][0]); got != want {
			t.Errorf("the job has the headers %s, want %s", got, want)
		}
	})
}

func TestRenewalsAndRefusalsKeepAJobsOriginAndDueTime(t *testing.T) {
	const sent = 1_800_000_000_000
	topic := delay.Topic{Name: later, Target: target, FeedsQueue: true}
	read := func(r *kgo.Record, offset, appended int64) message {
		r.Offset = offset
		r.Timestamp = time.UnixMilli(appended)
		e, err := entryOf(r)
		if err != nil {
			t.Fatal(err)
		}
		return newMessage(e, r)
	}

	m := read(&kgo.Record{Headers: []kgo.RecordHeader{timeHeader(delay.HeaderDelay, 900)}}, 3, sent)
	m = read(m.renewal(topic, 1), 8, sent+500)
	m = read(m.retry(topic, 1, time.UnixMilli(sent+2000)), 9, sent+1000)

	want := "klamm-origin-orders=orders.later:1:3:" + strconv.Itoa(sent) + ";klamm-due-orders=" + strconv.Itoa(sent+900) + ";"
	if got := headersOf(m.delivery(topic, 1)); got != want {
		t.Errorf("the job has the headers %s, want %s", got, want)
	}

	topic.FeedsQueue = false
	if got := headersOf(read(&kgo.Record{}, 0, sent).delivery(topic, 1)); got != "" {
		t.Errorf("a record for another target has the headers %s", got)
	}
}
