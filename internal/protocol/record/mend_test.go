package record

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestAnyOneChangedByteIsMended(t *testing.T) {
	var builder Builder
	builder.Reset(nil, BuilderOptions{BaseOffset: 7, LeaderEpoch: 3})
	builder.Append(1000, []byte("key"), bytes.Repeat([]byte("value "), 30))
	good, err := builder.Finish()
	if err != nil {
		t.Fatal(err)
	}
	for at := offLength; at < len(good); at++ {
		if at >= offLeaderEpoch && at < offMagic {
			continue // the caller knows the epoch
		}
		for by := 1; by < 256; by++ {
			bad := Batch(bytes.Clone(good))
			bad[at] ^= byte(by)
			if !bad.Mend() || !bytes.Equal(bad, good) {
				t.Fatalf("byte %d changed by %#x was not mended", at, by)
			}
		}
	}
	whole := Batch(bytes.Clone(good))
	if !whole.Mend() || !bytes.Equal(whole, good) {
		t.Error("a whole batch was changed")
	}
	rng := rand.New(rand.NewPCG(1, 1))
	for range 10_000 {
		bad := Batch(bytes.Clone(good))
		for range 2 + rng.IntN(20) {
			bad[offCRC+rng.IntN(len(bad)-offCRC)] ^= byte(1 + rng.IntN(255))
		}
		before := bytes.Clone(bad)
		if mended := bad.Mend(); mended && bad.Check() != nil || !mended && !bytes.Equal(bad, before) {
			t.Fatalf("other damage: mended is %v, and the batch is neither right nor untouched", mended)
		}
	}
}
