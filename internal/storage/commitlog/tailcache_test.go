package commitlog

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestTheTailCacheStaysWithinItsMemoryWithAppendsOfMixedSizes(t *testing.T) {
	const limit = 1 << 20
	_, d, l := memLog(t, DefaultOptions())
	cache := NewTailCache(limit)
	d.cache = cache
	r := rand.New(rand.NewPCG(1, 2))
	// A slow reader keeps a chunk while the cache replaces all the others.
	var slow Slice
	var want []byte
	for i := range 200 {
		b := batch(t, idempotent(9, 0, int32(i)), 5, 1, minChunk<<r.IntN(3)-1000)
		var s Slice
		if err := l.Read(&s, appendOne(t, l, b, true).BaseOffset, l.Bounds().End, 1<<20, true, ReadBytes); err != nil {
			t.Fatal(err)
		}
		if i > 0 && (s.ch == nil || !bytes.Equal(s.Bytes(), b)) {
			t.Fatalf("append %d was not read from the cache", i)
		}
		if i == 1 {
			slow, want = s, b
		} else {
			s.Release()
		}
		if mapped := cache.mapped(); mapped > limit+limit/8 {
			t.Fatalf("after append %d, the cache has %d bytes", i, mapped)
		}
	}
	if !bytes.Equal(slow.Bytes(), want) {
		t.Fatal("the slow reader's bytes have changed")
	}
	slow.Release()
}
