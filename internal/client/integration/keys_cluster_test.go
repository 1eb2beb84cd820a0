package integration_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// valueOf returns the values that a key has in topic t.
func valueOf(t *testing.T, cl *client.Client, key string) (string, error) {
	results, err := keys.Last(t.Context(), cl, "t", []keys.Key{keys.Exactly([]byte(key))}, keys.Options{})
	if err != nil {
		return "", err
	}
	return strings.Join(client.Map(results[0].Records, func(r *kgo.Record) string { return string(r.Value) }), " "), nil
}

func put(t *testing.T, cl *client.Client, partition int32, key, value string) {
	r := &kgo.Record{Topic: "t", Partition: partition, Key: []byte(key), Value: []byte(value)}
	must(0, cl.ProduceSync(t.Context(), r).FirstErr())
}

func TestALookupFollowsLeadersAndNewPartitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		c.CreateTopic(t, "t", 2, 3)
		cl := connectTo(t, c)
		put(t, cl, 1, "k", "first")
		must(valueOf(t, cl, "k"))

		must(cl.Admin.UpdatePartitions(t.Context(), 3, "t"))
		c.InSync(t, "t")
		time.Sleep(time.Second) // virtual, for a later timestamp
		put(t, connectTo(t, c), 2, "k", "second")

		c.Kill(c.Leader(t, "t", 1))
		if got, err := valueOf(t, cl, "k"); got != "first second" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

func TestAKeyInAnOfflinePartitionIsNotMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		c.CreateTopic(t, "t", 3, 1)
		cl := connectTo(t, c)
		put(t, cl, 1, "k", "v")

		c.Stop(c.Leader(t, "t", 1))
		_, err := valueOf(t, cl, "k")
		if err == nil || failure.From(err).Code != failure.CodeTimeout || failure.From(err).Try != "klamm explain t:1" {
			t.Errorf("got %v", err)
		}
	})
}

func TestWhatALookupReadsCountsAgainstTheFetchQuota(t *testing.T) {
	const bytesPerSecond, records, valueBytes = 10_000, 10, 50_000

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 1)
		c.CreateTopic(t, "t", 1, 1)
		cl := connectTo(t, c)

		uncompressed := c.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
		for i := range records {
			must(0, uncompressed.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: fmt.Append(nil, i), Value: make([]byte, valueBytes)}).FirstErr())
		}

		must(cl.Admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "client-id"}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: bytesPerSecond}},
		}}))

		cl.Timeout = time.Hour
		began := time.Now() // virtual
		for range 3 {
			if got, err := valueOf(t, cl, "0"); len(got) != valueBytes {
				t.Fatalf("got %d bytes, %v", len(got), err)
			}
		}
		if took := time.Since(began); took < records*valueBytes/bytesPerSecond*time.Second/2 {
			t.Errorf("the lookups took only %s", took)
		}
	})
}
