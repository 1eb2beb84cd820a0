package disk

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

func TestDirectWritesArriveAlsoIfTheSystemRefusesThem(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	want := make([]byte, 3*hugePageBytes)
	if err := os.WriteFile(path, want, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := OS().Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	random := rand.NewChaCha8([32]byte{1})
	// No disk takes the third directly, just as one with larger sectors does not take the first.
	for _, write := range []struct{ off, n int }{
		{MinSectorSize, MinSectorSize}, {4096, 2*hugePageBytes + MinSectorSize}, {1, 100}, {0, 4096},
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
