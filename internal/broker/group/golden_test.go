package group

import (
	"bytes"
	"encoding/hex"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
)

// The records of one group that Apache Kafka 4.4.0 wrote for a static member and
// an offset: key and value.
var kafkaRecords = [][2]string{
	{"0002000168", "0003000000000000ffffffff000001a1fc6e537500000000"},
	{"0002000168", "00030008636f6e73756d657200000002000572616e6765002769312d64313932393266342d316137302d343862392d626161302d336636626364626430353231000001a1fc6e570000000001002769312d64313932393266342d316137302d343862392d626161302d33663662636462643035323100026931000173000a2f3132372e302e302e3100004e20000027100000000d000000000001000174ffffffff000000054169312335"},
	{"000100016800017400000000", "0004000000000000000400000002056d657461000001a1fc6e3128010010e8e2983999a545f0a9447e89ac3a3aed"},
}

func TestRecordsAreKafkasByteForByte(t *testing.T) {
	var log []machine.Record
	for _, r := range kafkaRecords {
		key, _ := hex.DecodeString(r[0])
		value, _ := hex.DecodeString(r[1])
		log = append(log, machine.Record{Key: key, Value: value})
		s := newShard(t, defaultOptions(), 1)
		s.m = replay(t, s.o, log)
		if _, err := s.m.Loaded(machine.Env{Now: time.Now(), Rand: rand.New(rand.NewPCG(1, 1))}); err != nil {
			t.Fatal(err)
		}
		g := find[*classic](s.m, "h")
		if key[1] == keyGroupMetadata {
			if ours := g.value(); !bytes.Equal(ours, value) {
				t.Errorf("ours  %x\nKafka %x", ours, value)
			}
			continue
		}
		o, _ := s.m.offsets.groups["h"].get(partition{"t", 0})
		if ours := o.value(); !bytes.Equal(ours, value) || !bytes.Equal(offsetKey("h", "t", 0), key) {
			t.Errorf("ours  %x\nKafka %x", ours, value)
		}
	}
	for _, r := range snapshot(replay(t, defaultOptions(), log)) {
		t.Log(describeRecord(r))
	}
	if ours := groupKey("h"); hex.EncodeToString(ours) != kafkaRecords[0][0] {
		t.Errorf("ours  %x", ours)
	}
}

// kafkaConsumerRecords are the records of a consumer group that Apache Kafka 4.4.0 wrote
// while a static member was alone, and then gave half of its partitions to a second one,
// which subscribed to a regular expression and left.
var kafkaConsumerRecords = [][2]string{
	{"000500016700166f4d654439762b6b5272612f4f71356a316144453441", "000002690002630b2f3132372e302e302e3102027401000493e00001000100"},
	{"0003000167", "000000000002010008269954c2b9702bb5"},
	{"000700016700166f4d654439762b6b5272612f4f71356a316144453441", "000002283201a9d5cc46f3a8f3fe80355560eb0300000000000000010000"},
	{"0006000167", "000000000002010008000001a2a3e406be"},
	{"000800016700166f4d654439762b6b5272612f4f71356a316144453441", "000000000002000000000002283201a9d5cc46f3a8f3fe80355560eb0300000000000000010100090300000002000000020100"},
	{"0005000167001658482f52766e75635458326f42754669417454543641", "0000000002640b2f3132372e302e302e310107285e742e2a29000493e00001000100"},
	{"0008000167001658482f52766e75635458326f42754669417454543641", "0000000000020000000000010100"},
	{"00100001670006285e742e2a29", "00000202740000000000000066000001a2a3e413af00"},
	{"0003000167", "000000000003010008269954c2b9702bb5"},
	{"0007000167001658482f52766e75635458326f42754669417454543641", "000002283201a9d5cc46f3a8f3fe80355560eb02000000010000"},
	{"000700016700166f4d654439762b6b5272612f4f71356a316144453441", "000002283201a9d5cc46f3a8f3fe80355560eb02000000000000"},
	{"0006000167", "000000000003010008000001a2a3e41432"},
	{"000800016700166f4d654439762b6b5272612f4f71356a316144453441", "000000000002000000020102283201a9d5cc46f3a8f3fe80355560eb0200000000010005020000000202283201a9d5cc46f3a8f3fe80355560eb0200000001010005020000000200"},
	{"000800016700166f4d654439762b6b5272612f4f71356a316144453441", "000000000003000000020002283201a9d5cc46f3a8f3fe80355560eb020000000001000502000000020100"},
	{"0008000167001658482f52766e75635458326f42754669417454543641", "000000000003000000020002283201a9d5cc46f3a8f3fe80355560eb020000000101000502000000030100"},
	{"0008000167001658482f52766e75635458326f42754669417454543641", ""},
	{"0007000167001658482f52766e75635458326f42754669417454543641", ""},
	{"0005000167001658482f52766e75635458326f42754669417454543641", ""},
	{"00100001670006285e742e2a29", ""},
	{"0003000167", "000000000004010008269954c2b9702bb5"},
	{"000800016700166f4d654439762b6b5272612f4f71356a316144453441", "0000fffffffe000000020002283201a9d5cc46f3a8f3fe80355560eb020000000001000502000000000100"},
}

func TestConsumerRecordsAreKafkasByteForByte(t *testing.T) {
	m := New(defaultOptions())
	for _, r := range kafkaConsumerRecords {
		key, _ := hex.DecodeString(r[0])
		value, _ := hex.DecodeString(r[1])
		if len(value) == 0 {
			value = nil
		}
		if err := m.Apply(machine.Record{Key: key, Value: value}); err != nil {
			t.Fatal(err)
		}
		var ours []byte
		m.Snapshot(func(s machine.Record) {
			if bytes.Equal(s.Key, key) {
				ours = s.Value
			}
		})
		if !bytes.Equal(ours, value) {
			t.Errorf("record %s\nours  %x\nKafka %x", describeRecord(machine.Record{Key: key}), ours, value)
		}
	}
	if g := find[*consumerGroup](m, "g"); g.epoch != 4 || len(g.members) != 1 || len(g.owners) != 1 || g.status() != Assigning {
		t.Errorf("%+v", g)
	}
}
