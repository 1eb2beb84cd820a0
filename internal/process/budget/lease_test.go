package budget

import "testing"

func TestLeasesShareAPartOfThePool(t *testing.T) {
	pool := New(100 * leaseShare)
	first, second := pool.Lease(ReadAhead), pool.Lease(ReadAhead)

	if !first.TryTake(150) {
		t.Fatal("the only charge may not exceed the part")
	}
	if second.TryTake(1) {
		t.Fatal("a second charge has exceeded the part")
	}
	if !pool.Lease(SinkBatches).TryTake(10) {
		t.Fatal("one purpose has starved another")
	}

	first.Release(100)
	if !second.TryTake(50) || second.TryTake(1) {
		t.Fatal("the room after a release is not 50 bytes")
	}

	first.Close()
	first.Release(50)
	if first.TryTake(1) || pool.Used() != 60 {
		t.Fatalf("%d bytes are used after Close, want 60", pool.Used())
	}
}
