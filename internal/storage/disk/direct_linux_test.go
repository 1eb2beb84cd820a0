package disk

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/klamm/klamm/internal/storage/offheap"
)

func TestDirectWritesArriveAlsoIfTheSystemRefusesThem(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	memory := offheap.NewHuge(3 * offheap.HugePageBytes)
	defer memory.Free()
	want := memory.Bytes()
	if err := os.WriteFile(path, want, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := OS().Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	random := rand.NewChaCha8([32]byte{1})
	// The second is written from where it is, and the third through several copies. No disk takes the fourth directly, just as
	// one with larger sectors does not take the first.
	for _, write := range []struct{ off, n int }{
		{MinSectorSize, MinSectorSize}, {4096, 2*offheap.HugePageBytes + MinSectorSize},
		{MinSectorSize, 3*copiedDirectBytes + MinSectorSize}, {1, 100}, {0, 4096},
	} {
		data := want[write.off:][:write.n]
		_, _ = random.Read(data)
		if err := f.(Direct).WriteDirect(data, int64(write.off)); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("the file differs after %+v: %v", write, err)
		}
	}
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
}
