package controller

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// erase asks to erase the first records of a partition of the topic t.
func (c *cluster) erase(request string, partition int32, records int) (erasing.ID, error) {
	all := make([]erasure.Record, records)
	for i := range all {
		all[i].Offset = int64(i)
	}

	parts := []erasure.Part{{Partition: partition, Records: erasure.NewSet(all...)}}
	command := &erasing.Command{Erase: &erasing.Request{Name: request, TopicID: points.UUID(c.img.Topic("t").ID), Parts: parts}}
	recs, id, err := beginErasure(c.img, &Env{Now: erasedAt}, command, "User:ann")
	if len(recs) > 0 {
		c.apply(recs)
	}
	return id, err
}

var erasedAt = time.Unix(1e9, 0)

func TestAnErasureWaitsForTheFeatureLevel(t *testing.T) {
	c := newGrowingCluster(t, 0)
	if _, err := c.erase("r", 0, 1); err != erasing.ErrUnsupported || c.img.LatestErasure() != 0 {
		t.Errorf("the error is %v", err)
	}
}

func TestARepeatedErasureIsListedOnce(t *testing.T) {
	c := newGrowingCluster(t, releases.Level08)
	first, err := c.erase("r", 0, 3)
	c.must(err)

	again, _ := c.erase("r", 0, 3)
	other, _ := c.erase("r", 1, 3)
	if again != first || other <= first {
		t.Errorf("the ids are %d, %d and %d", first, again, other)
	}
}

func TestErasuresPastTheLimitsAreRefused(t *testing.T) {
	c := newGrowingCluster(t, releases.Level08)
	for name, err := range map[string]error{
		"no records":        second(c.erase("r", 0, 0)),
		"too many":          second(c.erase("r", 0, erasing.MaxRecords+1)),
		"another partition": second(c.erase("r", 2, 1)),
		"a bad name":        second(c.erase("a key?", 0, 1)),
	} {
		if code.Of(err) != code.InvalidRequest {
			t.Errorf("%s: %v", name, err)
		}
	}

	_, err := c.erase("r", 0, 10)
	c.must(err)
	if err := CheckErasure(c.img, c.img.Topic("t"), erasing.MaxListedRecords-10); err != nil {
		t.Errorf("at the limit: %v", err)
	}
	if err := CheckErasure(c.img, c.img.Topic("t"), erasing.MaxListedRecords-9); code.Of(err) != code.PolicyViolation {
		t.Errorf("past the limit: %v", err)
	}
}

func second[T any](_ T, err error) error { return err }

func TestAnErasureEndsWithTheLastBrokerAndIsForgottenLater(t *testing.T) {
	c := newGrowingCluster(t, releases.Level08)
	id, err := c.erase("r", 0, 3)
	c.must(err)

	expect := func(now time.Time, want string) {
		t.Helper()
		if recs, _ := finishErasures(c.img, &Env{Now: now}); len(recs) > 0 {
			c.apply(recs)
		}

		e := c.img.Erasure(id)
		if got := fmt.Sprint(e != nil, e != nil && e.Done(), c.img.ForgottenErasure() == id); got != want {
			t.Fatalf("listed, done and forgotten are %s, want %s", got, want)
		}

		var snapshot []metadata.Record
		c.img.Snapshot(func(r metadata.Record) { snapshot = append(snapshot, metadata.CloneRecord(r)) })
		loaded, _, err := metadata.New("c").Apply(snapshot, 1, 1)
		if err != nil || loaded.LatestErasure() != id || loaded.ForgottenErasure() != c.img.ForgottenErasure() || (loaded.Erasure(id) == nil) != (e == nil) {
			t.Fatalf("a snapshot has other erasures (%v)", err)
		}
	}

	for _, broker := range c.img.ErasureIndex().Waits(c.img.Erasure(id)).Brokers {
		expect(erasedAt.Add(2*erasing.KeepDone), "true false false")

		progress := &erasing.Progress{Brokers: []int32{broker}, Stored: true, DoneAt: 1}
		command, _ := json.Marshal(erasing.Command{IDs: []erasing.ID{id}, Progress: progress})
		report := &wire.AlterErasureRequest{BrokerId: broker, BrokerEpoch: c.img.Broker(broker).Epoch - 1, Command: command}
		if _, _, err := alterErasure(report, Asker{})(c.img, &Env{}); err == nil {
			t.Error("the report of an earlier process counts")
		}

		report.BrokerEpoch++
		recs, _, err := alterErasure(report, Asker{})(c.img, &Env{})
		c.must(err)
		c.apply(recs)
	}

	expect(erasedAt, "true true false")
	expect(erasedAt.Add(erasing.KeepDone-time.Second), "true true false")
	expect(erasedAt.Add(erasing.KeepDone), "false false true")
}
