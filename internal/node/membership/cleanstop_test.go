package membership

import (
	"testing"

	"github.com/klamm/klamm/internal/storage/disk"
)

// KAFKA-10471: once a node starts, the proof of its last clean stop must be gone for good.
func TestCase21ProofOfACleanStopServesOnce(t *testing.T) {
	for seed := range uint64(50) {
		m := disk.NewMem(seed)
		if err := m.MkdirAll("data"); err != nil {
			t.Fatal(err)
		}
		if err := m.SyncAll("data"); err != nil {
			t.Fatal(err)
		}
		if err := LeaveCleanStop(m, "data", 7); err != nil {
			t.Fatal(err)
		}
		m.Crash()
		if epoch, err := TakeCleanStop(m, "data"); epoch != 7 || err != nil {
			t.Fatalf("seed %d: epoch %d, %v", seed, epoch, err)
		}
		m.Crash()
		if epoch, err := TakeCleanStop(m, "data"); epoch != -1 || err != nil {
			t.Fatalf("seed %d: the second start finds epoch %d, %v", seed, epoch, err)
		}
	}
}
