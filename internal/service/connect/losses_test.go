package connect_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	sdk "github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/testing/testclient"
)

const sinkStatus = "GET /connectors/s/tasks/0/status"

// trim deletes all records of a topic.
func (c *cluster) trim(topic string) {
	c.t.Helper()

	ends, listErr := c.cl.Admin.ListEndOffsets(c.t.Context(), topic)
	deleted, err := c.cl.Admin.DeleteRecords(c.t.Context(), ends.Offsets())
	if err := errors.Join(listErr, err, deleted.Error()); err != nil {
		c.t.Fatal(err)
	}
}

// missRecords lets retention delete a record in each of three partitions while a sink is stopped that has never read any.
func (c *cluster) missRecords(w worker, settings ...string) {
	c.t.Helper()
	if _, err := c.cl.Admin.UpdatePartitions(c.t.Context(), 3, "in"); err != nil {
		c.t.Fatal(err)
	}

	w.put("s", "Sink", append(settings, "topics=in")...)
	w.await("GET /connectors/s/offsets", `"kafka_partition":0`, `"kafka_partition":1`, `"kafka_partition":2`)
	w.want("PUT /connectors/s/stop", "20")
	c.awaitMembers("connect-s", 0)

	producer := testclient.Connect(c.t, c.cl.Config.Brokers[0], kgo.RecordPartitioner(kgo.ManualPartitioner()))
	fill := func(prefix string) {
		for p := range int32(3) {
			r := &kgo.Record{Topic: "in", Partition: p, Value: fmt.Append(nil, prefix, p)}
			if err := producer.ProduceSync(c.t.Context(), r).FirstErr(); err != nil {
				c.t.Fatal(err)
			}
		}
	}

	fill("missed")
	c.trim("in")
	fill("kept")
	w.want("PUT /connectors/s/resume", "20")
}

func TestASinkStopsAtDeletedRecordsUntilTheirLossIsAccepted(t *testing.T) {
	target := &syncBuffer{}
	c := newCluster(t, sink{put: recordTo(target)})
	w := c.start()
	c.missRecords(w)

	status := w.await(sinkStatus, "FAILED", "offsets 0 to 0 were deleted before they were read")
	if target.String() != "" {
		t.Errorf("it has written %s", target)
	}

	testclient.AcceptLoss(t, c.cl.Client, status)
	target.await(t, "in:kept0", "in:kept1", "in:kept2")
	w.log.await(t, "event=job_loss_accepted")
	w.want("GET /metrics", `klamm_connect_offset_resets_total{connector="s",task="0"} 3`)
}

func TestASettingLetsASinkSkipDeletedRecords(t *testing.T) {
	target := &syncBuffer{}
	c := newCluster(t, sink{put: recordTo(target)})
	w := c.start()
	c.missRecords(w, "klamm.skip.deleted.records=true")

	target.await(t, "in:kept0", "in:kept1", "in:kept2")
	w.log.await(t, "event=connect_offset_reset topic=in partition=0 offset=0")
}

func TestARunningSinkStopsWhenRetentionOvertakesIt(t *testing.T) {
	target, proceed := &syncBuffer{}, make(chan struct{})
	c := newCluster(t, sink{put: func(env sdk.SinkEnv, records []sdk.Record) error {
		err := recordTo(target)(env, records)
		<-proceed
		return err
	}})
	w := c.start()

	c.produce("in", "=first")
	w.put("s", "Sink", "topics=in")
	target.await(t, "in:first")

	// The consumer fetches once more while the task is busy, so it may get the first of these records.
	c.produce("in", "=second")
	c.produce("in", "=third")
	c.trim("in")
	c.produce("in", "=last")
	close(proceed)

	until(t, func() (string, bool) {
		status := w.do(sinkStatus)
		hasStopped := containsAll(status, []string{"FAILED", "were deleted before they were read"})
		if !hasStopped && !containsAll(target.String(), []string{"in:last"}) {
			return status, false
		}

		if containsAll(target.String(), []string{"in:last"}) && !containsAll(target.String(), []string{"in:second", "in:third"}) {
			t.Errorf("it has passed over records: %s", target)
		}
		return status, true
	})
}

func TestAnAcceptanceSkipsOneBadRecordOfASink(t *testing.T) {
	target := &syncBuffer{}
	c := newCluster(t, sink{put: recordTo(target)})
	c.produce("in", `="first"`, "={broken", `="between"`, "={again", `="last"`)
	w := c.start("value.converter=JsonConverter", "value.converter.schemas.enable=false")
	w.put("s", "Sink", "topics=in")

	testclient.AcceptLoss(t, c.cl.Client, w.await(sinkStatus, "FAILED", "partition 0, offset 1 is bad"))
	w.await(sinkStatus, "FAILED", "partition 0, offset 3 is bad")
	target.await(t, "in:between")

	w.want("DELETE /connectors/s", "204")
	until(t, func() (string, bool) {
		stops := testclient.Stops(t, c.cl.Client)
		return fmt.Sprint(stops), len(stops) == 0
	})
}

// lossy is a source whose system has lost something before its first record.
type lossy struct{ numbers }

func (l lossy) OpenSource(ctx context.Context, env sdk.SourceEnv) (sdk.SourceTask, error) {
	if err := env.Lose(sdk.Loss{Position: "line 7", Cause: "the log has a gap"}); err != nil {
		return nil, err
	}

	return l.numbers.OpenSource(ctx, env)
}

func TestASourceContinuesOnceItsOwnLossIsAccepted(t *testing.T) {
	c := newCluster(t, lossy{numbers{events: &syncBuffer{}}})
	w := c.start()
	w.put("n", "Numbers", "count=2")

	testclient.AcceptLoss(t, c.cl.Client, w.await("GET /connectors/n/tasks/0/status", "FAILED", "line 7: the log has a gap"))
	w.await("GET /connectors/n/offsets", `"next":2`)
}
