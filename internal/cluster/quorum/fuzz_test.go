package quorum

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func someSnapshot(t testing.TB) ([]byte, *metadata.Image) {
	t.Helper()
	id := wire.UUID{1}
	recs := append(controller.Bootstrap(), &wire.TopicRecord{Name: "t", TopicId: id}, &wire.PartitionRecord{TopicId: id, Replicas: []int32{1}, Isr: []int32{1}, Leader: 1})
	image, _, err := metadata.New("cluster").Apply(recs, 7, 3)
	if err != nil {
		t.Fatal(err)
	}
	return encodeSnapshot(image, members{voters: []Voter{{ID: 1, Directory: directory(1), Endpoints: []metadata.Endpoint{{Listener: "CONTROLLER", Host: "h", Port: 9093}}}}}, time.UnixMilli(5)), image
}

func TestEveryFlippedBitOfASnapshotIsFound(t *testing.T) {
	b, image := someSnapshot(t)
	snap := snapshot{7, 3}
	again, m, err := parseSnapshot(b, snap, "cluster")
	if err != nil || !again.Equal(image) || len(m.voters) != 1 || m.voters[0].Endpoints[0].Port != 9093 || m.voters[0].Directory != directory(1) {
		t.Fatalf("%v %+v", err, m)
	}
	for at := range b {
		bad := append([]byte(nil), b...)
		bad[at] ^= 1 << (at % 8)
		if again, _, err := parseSnapshot(bad, snap, "cluster"); err == nil && !again.Equal(image) {
			t.Fatalf("byte %d flipped gives another image", at)
		}
	}
	for size := range b {
		if _, _, err := parseSnapshot(b[:size], snap, "cluster"); err == nil {
			t.Fatalf("%d of %d bytes were loaded", size, len(b))
		}
	}
}

// seal makes the checksums of all batches right, so that the fuzzer gets behind them.
func seal(b []byte) {
	for len(b) > 0 {
		batch, rest, err := record.Next(b)
		if err != nil {
			return
		}
		batch.Seal()
		b = rest
	}
}

func FuzzSnapshot(f *testing.F) {
	b, _ := someSnapshot(f)
	mutate.Add(f, 100, b)
	f.Fuzz(func(t *testing.T, b []byte) {
		seal(b)
		image, m, err := parseSnapshot(b, snapshot{7, 3}, "cluster")
		if err != nil {
			return
		}
		again, _, err := parseSnapshot(encodeSnapshot(image, m, time.UnixMilli(5)), snapshot{7, 3}, "cluster")
		if err != nil || !again.Equal(image) {
			t.Fatalf("a snapshot that was read does not survive writing: %v", err)
		}
	})
}

func FuzzState(f *testing.F) {
	term, vote, commit := uint64(3), uint64(1<<63), uint64(9)
	mutate.Add(f, 100, newHardState(&raftpb.HardState{Term: &term, Vote: &vote, Commit: &commit}).append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := parseState(b)
		if err != nil {
			return
		}
		again, err := parseState(h.append(nil))
		if err != nil || again != h {
			t.Fatalf("%v: %v and %v", err, h, again)
		}
	})
}

func FuzzEntry(f *testing.F) {
	var e encoder
	mutate.Add(f, 100, e.entry(nil, &wire.TopicRecord{Name: "t"}, 5))
	mutate.Add(f, 100, e.empty())
	f.Fuzz(func(t *testing.T, b []byte) {
		seal(b)
		rec, err := decode(b)
		if err != nil {
			return
		}
		_ = metadata.AppendRecord(nil, rec)
	})
}

func TestStateSurvivesACrashWhileItIsReplaced(t *testing.T) {
	for seed := range uint64(50) {
		mem := disk.NewMem(seed)
		if err := mem.MkdirAll("d"); err != nil {
			t.Fatal(err)
		}
		if err := mem.SyncDir("."); err != nil {
			t.Fatal(err)
		}
		durable := uint64(0)
		mem.PowerOffAfter(int64(1 + seed%17))
		for term := uint64(1); term < 6; term++ {
			if writeState(mem, "d", &raftpb.HardState{Term: &term}) != nil {
				break
			}
			durable = term
		}
		mem.Crash()
		h, err := readState(mem, "d")
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if h.GetTerm() < durable || h.GetTerm() > durable+1 {
			t.Fatalf("seed %d: term %d after %d was durable", seed, h.GetTerm(), durable)
		}
	}
}
