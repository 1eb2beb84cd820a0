package streams_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/streamstest"
)

func TestPartitionersHaveTheHashesOfTheirClients(t *testing.T) {
	const n = 1000
	for name, c := range map[string][2]int32{
		"the check value of CRC-32":  {streams.CRC32([]byte("123456789"), n), 0xcbf43926 % n},
		"a negative hash of FNV-1a":  {streams.FNV1a([]byte("foobar"), n), (1<<32 - 0xbf9cf968) % n},
		"a vector of Java's murmur2": {streams.Murmur2([]byte("abc"), n), 479470107 % n},
	} {
		if c[0] != c[1] {
			t.Errorf("%s: got %d, want %d", name, c[0], c[1])
		}
	}
}

func TestMurmur2EqualsTheProducersAndNoPartitionerAllocates(t *testing.T) {
	producers, key := kgo.StickyKeyPartitioner(nil).ForTopic(""), []byte{}
	for i := range 40 {
		if got, want := streams.Murmur2(key, 1009), producers.Partition(&kgo.Record{Key: key}, 1009); int(got) != want {
			t.Errorf("key %x: got %d, want %d", key, got, want)
		}
		key = append(key, byte(i*77))
	}

	hash := func() { _ = streams.Murmur2(key, 7) + streams.CRC32(key, 7) + streams.FNV1a(key, 7) }
	if n := testing.AllocsPerRun(100, hash); n > 0 {
		t.Errorf("the partitioners allocate %v times", n)
	}
}

func TestJoinsFindATableWithAnotherPartitioner(t *testing.T) {
	crc := streams.PartitionBy(streams.CRC32)
	b := streams.NewBuilder()
	in, right := from(b, "in"), table(b, "r")
	streams.JoinTable(in.Repartition(crc), right, inner).To("out")
	streams.JoinForeignKey(in.ToTable(), right, firstLetter, inner, crc).ToStream().To("out")

	d := streamstest.New(t, b, streamstest.Options{Partitions: 5})
	r, out := streamstest.NewTopic[string, string](d, "r"), streamstest.NewTopic[string, string](d, "out")
	r.Partitioner = streams.CRC32
	for _, letter := range "abcdefgh" {
		r.Pipe(string(letter), "x")
		play(d, fmt.Sprintf("in %c=%[1]c@1", letter))
		expect(t, out, fmt.Sprintf("%c=%[1]cx@1 %[1]c=%[1]cx@1", letter))
	}
}

func TestOnlyAJoinOfTopicsWithDifferentPartitionersFails(t *testing.T) {
	byLastDigit := func(key []byte, n int32) int32 { return int32(key[len(key)-1]) % n }
	for _, c := range []struct {
		left, right streams.Partitioner
		want        string
	}{
		{streams.Murmur2, streams.CRC32, "topic r fit CRC32"},
		{streams.FNV1a, byLastDigit, "topic r fit no known partitioner"},
		{streams.CRC32, streams.CRC32, ""},
		{byLastDigit, byLastDigit, ""},
	} {
		b := streams.NewBuilder()
		streams.JoinTable(from(b, "in").Repartition(streams.PartitionBy(c.left)), table(b, "r"), inner).To("out")

		recorder, ended := &fatalRecorder{TB: t}, make(chan struct{})
		go func() {
			defer close(ended)

			d := streamstest.New(recorder, b, streamstest.Options{Partitions: 4})
			r := streamstest.NewTopic[string, string](d, "r")
			r.Partitioner = c.right
			for i := range 40 {
				r.Pipe(fmt.Sprint("key", i), "x")
				play(d, fmt.Sprintf("in key%d=y@1", i))
			}
		}()
		<-ended

		if (recorder.err != nil) != (c.want != "") || !strings.Contains(fmt.Sprint(recorder.err), c.want) {
			t.Errorf("got the error %v, want %q", recorder.err, c.want)
		}
	}
}

func TestAPartitionOutsideTheTopicMakesTheRecordBad(t *testing.T) {
	b := streams.NewBuilder()
	from(b, "in").To("out", streams.PartitionFunc(func(_, value string, _ int32) int32 { return int32(len(value)) }))
	d := streamstest.New(t, b, streamstest.Options{Partitions: 3, DeadLetterTopic: "dead"})
	play(d, "in a=xx@1")
	play(d, "in a=xxx@2")

	if got := show(streamstest.NewTopic[string, string](d, "out").Partition(2)); got != "a=xx@1" {
		t.Errorf("partition 2 has %s", got)
	}
	dead := streamstest.NewTopic[string, string](d, "dead").Read()
	if len(dead) != 1 {
		t.Fatalf("got the dead letters %v", dead)
	}
	expectError(t, fmt.Errorf("%s", dead[0].Headers[1].Value), "partition 3 of topic out, which has the partitions 0 to 2")
}

func TestASinkLearnsTheSizeOfItsTopic(t *testing.T) {
	c := startCluster(t)
	c.write(20)
	b := streams.NewBuilder()
	from(b, "lines").To("word-counts", streams.PartitionBy(streams.CRC32))
	if err := c.run(b, c.config()); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cl := testclient.Connect(t, c.broker.Addr(), kgo.ConsumeTopics("word-counts"))
	for n := 0; n < 20; {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		for r := range fetches.RecordsAll() {
			if want := streams.CRC32(r.Key, 2); r.Partition != want {
				t.Errorf("key %s is in partition %d, want %d", r.Key, r.Partition, want)
			}
			n++
		}
	}
}
