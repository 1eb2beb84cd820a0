package objectstore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

func put(t *testing.T, s Store, key, content string) {
	t.Helper()
	if err := s.Put(t.Context(), key, strings.NewReader(content), int64(len(content))); err != nil {
		t.Error(err)
	}
}

func TestDirectoryWritesWhileDeletionsRemoveEmptyFolders(t *testing.T) {
	root := t.TempDir()
	s := NewDirectory(root, "")

	var wg sync.WaitGroup
	for writer := range 4 {
		wg.Go(func() {
			key := fmt.Sprint("a/b/", writer)
			for range 5 {
				put(t, s, key, "x")
				if err := s.Delete(t.Context(), key); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()

	if _, err := os.Stat(filepath.Join(root, "a")); err == nil {
		t.Error("an empty folder is left")
	}
}

func TestMissingDirectoryIsNotAnEmptyStore(t *testing.T) {
	s := NewDirectory(filepath.Join(t.TempDir(), "unmounted"), "")
	_, err := s.Get(t.Context(), "a", 1)
	for _, err := range []error{
		err,
		s.Put(t.Context(), "a", bytes.NewReader(nil), 0),
		s.List(t.Context(), "", nil),
		s.Delete(t.Context(), "a"),
	} {
		if !errors.Is(err, ErrNoBucket) || !strings.Contains(err.Error(), "rsm.config.storage.root") {
			t.Error(err)
		}
	}
}
