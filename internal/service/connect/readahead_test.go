package connect_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	sdk "github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/kafka/member"
)

// produceBacklog writes the numbers below n to the topic "in", as value returns them.
func (c *cluster) produceBacklog(n int, value func(int) string) {
	c.t.Helper()

	var records []*kgo.Record
	for i := range n {
		records = append(records, &kgo.Record{Topic: "in", Value: []byte(value(i))})
	}
	if err := c.cl.ProduceSync(c.t.Context(), records...).FirstErr(); err != nil {
		c.t.Fatal(err)
	}
}

func decimal(i int) string { return fmt.Sprint(i) }

func TestRecordsThatAreDecodedAheadFailOrAreSkippedInTheirTurn(t *testing.T) {
	var events syncBuffer
	c := newCluster(t, sink{put: func(env sdk.SinkEnv, records []sdk.Record) error {
		for _, r := range records {
			fmt.Fprintf(&events, "%s%v ", env.Name, r.Value)
		}
		return nil
	}})
	c.produceBacklog(12, func(i int) string {
		if i == 7 || i == 9 {
			return "no JSON"
		}
		return decimal(i)
	})

	w := c.start()
	settings := []string{
		"topics=in", "consumer.override.max.poll.records=3",
		"value.converter=JsonConverter", "value.converter.schemas.enable=false",
	}

	w.put("s", "Sink", settings...)
	w.await("GET /connectors/s/status", "FAILED", "offset 7")
	w.await("GET /connectors/s/offsets", `"kafka_offset":7`)

	w.put("t", "Sink", append(settings, "errors.tolerance=all")...)
	w.await("GET /connectors/t/offsets", `"kafka_offset":12`)
	if got, want := events.String(), "s0 s1 s2 s3 s4 s5 s6 t0 t1 t2 t3 t4 t5 t6 t8 t10 t11 "; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// notingOwner takes one record at a time, and notes when it gains and loses partitions.
type notingOwner struct {
	oneAtATime
	events *syncBuffer
}

func (o notingOwner) Assign(_ context.Context, partitions []sdk.TopicPartition) (map[sdk.TopicPartition]int64, error) {
	fmt.Fprint(o.events, "assign ")
	return map[sdk.TopicPartition]int64{partitions[0]: 0}, nil
}

func (o notingOwner) Revoke([]sdk.TopicPartition) { fmt.Fprint(o.events, "revoke ") }

func TestASinkDropsWhatItHasReadAheadOfALostPartition(t *testing.T) {
	var events syncBuffer
	steps := make(chan struct{})
	put := func(_ sdk.SinkEnv, records []sdk.Record) error {
		fmt.Fprint(&events, records[0].Value, " ")
		<-steps
		return nil
	}

	wrap := func(task sdk.SinkTask) sdk.SinkTask { return notingOwner{oneAtATime{task}, &events} }
	c := newCluster(t, sink{put: put, wrap: wrap})
	c.produceBacklog(3000, decimal)

	w := c.start("offset.flush.interval.ms=3600000")
	release := sync.OnceFunc(func() { close(steps) })
	defer release()

	w.put("s", "Sink", "topics=in", "consumer.override.heartbeat.interval.ms=20")
	steps <- struct{}{}
	events.await(t, "assign 0 1 ")

	groups, err := c.cl.Admin.DescribeGroups(t.Context(), "connect-s")
	if err == nil {
		err = member.Remove(t.Context(), c.cl, "connect-s", groups["connect-s"].Members[0].MemberID)
	}
	if err != nil {
		t.Fatal(err)
	}

	until(t, func() (string, bool) {
		steps <- struct{}{}
		return events.String(), strings.Contains(events.String(), "revoke")
	})
	release()

	if got := events.await(t, " 2999 "); !strings.Contains(got, "revoke assign 0 1 2 ") {
		t.Errorf("got %.300s", got)
	}
}

func TestANewSinkCommitsItsStartAndThenKeepsTheInterval(t *testing.T) {
	reached, resume := make(chan struct{}), make(chan struct{})
	put := func(_ sdk.SinkEnv, records []sdk.Record) error {
		if records[0].Value == "5" {
			close(reached)
			<-resume
		}
		return nil
	}

	c := newCluster(t, sink{put: put, wrap: func(task sdk.SinkTask) sdk.SinkTask { return oneAtATime{task} }})
	c.produceBacklog(6, decimal)

	w := c.start("offset.flush.interval.ms=3600000")
	defer close(resume)

	w.put("s", "Sink", "topics=in")
	<-reached

	offsets, err := c.cl.Admin.FetchOffsets(t.Context(), "connect-s")
	if committed, ok := offsets.Lookup("in", 0); err != nil || !ok || committed.At > 1 {
		t.Errorf("the sink has committed %v (%v), want its start or its first batch", offsets, err)
	}
}
