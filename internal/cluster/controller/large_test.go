package controller

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func threeBrokers(t *testing.T) *cluster {
	c := newCluster(t, 1)
	for id := range int32(3) {
		c.register(id, 1, -1, true, "")
		c.heartbeat(id, false, false)
	}
	return c
}

// tryAsk applies a decision unless it is refused.
func (c *cluster) tryAsk(q wire.Message) error {
	_, version := q.Versions()
	decide, err := Decide(q, Asker{Version: version, Principal: "User:admin"})
	if err != nil {
		return err
	}

	c.step()
	recs, _, err := decide(c.img, c.env)
	if err == nil {
		_, err = c.img.Admit(recs)
	}
	if err == nil {
		c.apply(recs)
	}
	return err
}

func (c *cluster) changeBackup(broker int32, change points.Change) error {
	text, _ := json.Marshal(change)
	return c.tryAsk(&wire.AlterBackupRequest{BrokerId: broker, BrokerEpoch: c.img.Broker(broker).Epoch, Change: text})
}

func (c *cluster) beginRestore(topics int) error {
	job := &points.NewJob{Whole: true}
	for i := range topics {
		topic := tiering.Topic{Name: fmt.Sprint("t", i), Partitions: 1, ReplicationFactor: 3}
		job.Topics = append(job.Topics, points.Topic{Topic: topic, KafkaID: points.UUID{1, byte(i >> 8), byte(i)}})
	}
	return c.changeBackup(0, points.Change{Restore: job})
}

func (c *cluster) finishRestore() {
	c.t.Helper()
	for id := range int32(3) {
		c.must(c.changeBackup(id, points.Change{Loaded: c.img.Backup().Job.ID}))
	}
	if c.img.Backup().Job != nil {
		c.t.Fatal("the restore has not ended")
	}
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) deletionOfAll(how string) *wire.DeleteTopicsRequest {
	q := &wire.DeleteTopicsRequest{Tags: wire.OneTag(tagged.Restorable, []byte(how))}
	for t := range c.img.Topics() {
		q.Topics = append(q.Topics, wire.DeleteTopicsRequestDeleteTopicState{Name: &t.Name})
	}
	return q
}

func TestAnyNumberOfTopicsIsRestoredDeletedAndForgotten(t *testing.T) {
	for _, count := range []int{metadata.MaxForgotten, metadata.MaxForgotten + 1, 20_000} {
		c := threeBrokers(t)
		c.must(c.beginRestore(count))
		c.finishRestore()

		q := c.deletionOfAll("")
		response := c.ask(q)
		for version := int16(4); version <= 6; version++ {
			forwarded, _, err := UnsealResponse(q.Key(), version, SealResponse(q.Key(), version, response, 1, nil))
			c.must(err)
			if n := len(forwarded.(*wire.DeleteTopicsResponse).Responses); n != count {
				t.Errorf("the response has %d of %d topics", n, count)
			}
		}

		kept := len(slices.Collect(c.img.DeletedTopics()))
		c.env.Now = c.env.Now.Add(48 * time.Hour)
		recs, _ := Upkeep(c.img, c.env)
		c.apply(recs)
		if left := len(slices.Collect(c.img.DeletedTopics())); kept != count || left > 0 {
			t.Errorf("of %d topics, %d were kept and %d are left", count, kept, left)
		}
	}
}

func TestALargePurgeIsTracked(t *testing.T) {
	const count = 2700
	c := threeBrokers(t)
	c.must(c.beginRestore(count))
	c.finishRestore()
	c.must(c.changeBackup(0, points.Change{Begin: new(points.ID)}))

	c.must(c.tryAsk(c.deletionOfAll("now")))
	if n := len(c.img.Backup().Purged); n != count {
		t.Fatalf("%d topics are purged", n)
	}

	c.must(c.changeBackup(0, points.Change{Scrubbed: c.img.Backup().Purged}))
}

func TestALargeRestoreThatRelease06BeganFinishes(t *testing.T) {
	c := threeBrokers(t)
	c.must(c.beginRestore(1500))
	c.img = apply(c.img,
		&wire.FeatureLevelRecord{Name: releases.BackupFeature, FeatureLevel: 1},
		metadata.BackupRecord(c.img.Backup()))

	c.apply(Activate(c.img, c.env))
	c.finishRestore()
}

func TestAppendingCannotMakeAValueTooLongToRead(t *testing.T) {
	c := threeBrokers(t)
	add := func(entry string) code.Error {
		resource := wire.IncrementalAlterConfigsRequestAlterConfigsResource{
			ResourceType: metadata.GroupResource,
			ResourceName: "g",
			Configs: []wire.IncrementalAlterConfigsRequestAlterableConfig{
				{Name: rackTags, ConfigOperation: opAppend, Value: &entry},
			},
		}
		q := new(wire.IncrementalAlterConfigsRequest)
		q.Resources = append(q.Resources, resource)
		return code.Error(c.ask(q).(*wire.IncrementalAlterConfigsResponse).Responses[0].ErrorCode)
	}

	got := []code.Error{add(strings.Repeat("a", wire.MaxString-2)), add("bc"), add("b")}
	if want := []code.Error{code.None, code.InvalidConfig, code.None}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
