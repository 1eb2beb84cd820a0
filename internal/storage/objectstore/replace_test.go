package objectstore_test

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

func TestAReplacementNeedsTheCurrentVersion(t *testing.T) {
	forEachStore(t, func(t *testing.T, s objectstore.Store) {
		replace := func(version, content string, want error) {
			t.Helper()

			if err := s.Replace(t.Context(), "a/b", version, []byte(content)); !errors.Is(err, want) {
				t.Fatalf("write %s on the version %q: %v", content, version, err)
			}
		}
		read := func(want string) (version string) {
			t.Helper()

			data, version, err := s.GetVersion(t.Context(), "a/b", 10)
			if err != nil || string(data) != want || version == "" {
				t.Fatalf("read %q with the version %q: %v", data, version, err)
			}
			return version
		}

		if _, _, err := s.GetVersion(t.Context(), "a/b", 10); !errors.Is(err, objectstore.ErrNotFound) {
			t.Errorf("before the first write: %v", err)
		}

		replace("", "first", nil)
		replace("", "lost", objectstore.ErrConflict)
		first := read("first")

		replace(first, "second", nil)
		replace(first, "lost", objectstore.ErrConflict)
		second := read("second")

		if _, _, err := s.GetVersion(t.Context(), "a/b", 5); !errors.Is(err, objectstore.ErrTooLarge) {
			t.Errorf("over the limit: %v", err)
		}
		if err := s.Delete(t.Context(), "a/b"); err != nil {
			t.Fatal(err)
		}
		replace(second, "lost", objectstore.ErrConflict)

		if err := objectstore.CheckConditions(t.Context(), s, "a/scratch"); err != nil || keys(t, s, "") != nil {
			t.Errorf("the check returned %v, and left %v", err, keys(t, s, ""))
		}
	})
}

func TestWritersWithDifferentRootsLoseNoReplacement(t *testing.T) {
	const writers, increments = 6, 20

	root := t.TempDir()
	put(t, objectstore.NewDirectory(root, ""), "a/count", "0")

	var wg sync.WaitGroup
	for i := range writers {
		s, key := objectstore.NewDirectory(root, ""), "a/count"
		if i%2 == 1 {
			s, key = objectstore.NewSharedDirectory(filepath.Join(root, "a")), "count"
		}

		wg.Go(func() {
			for done := 0; done < increments; {
				data, version, err := s.GetVersion(t.Context(), key, 10)
				if err == nil {
					n, _ := strconv.Atoi(string(data))
					err = s.Replace(t.Context(), key, version, []byte(strconv.Itoa(n+1)))
				}

				switch {
				case err == nil:
					done++
				case !errors.Is(err, objectstore.ErrConflict):
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()

	if got, _ := os.ReadFile(filepath.Join(root, "a", "count")); string(got) != strconv.Itoa(writers*increments) {
		t.Errorf("counted %s", got)
	}
}

func TestAReplacementWaitsForALockButNotForItsFile(t *testing.T) {
	root := t.TempDir()
	lock := filepath.Join(root, ".a.lock")

	synctest.Test(t, func(t *testing.T) {
		s := objectstore.NewDirectory(root, "")
		unlock, err := disk.TryLockFile(lock)
		if err != nil {
			t.Fatal(err)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := s.Replace(ctx, "a", "", nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("while another writer has the lock: %v", err)
		}
		unlock()

		if err := errors.Join(os.WriteFile(lock, nil, 0o600), s.Replace(t.Context(), "a", "", nil)); err != nil {
			t.Errorf("after a crash: %v", err)
		}
		if _, err := os.Stat(lock); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the lock's file: %v", err)
		}
	})
}

func TestOnlyASharedDirectoryLeavesPermissionsToTheUmask(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no umask")
	}

	root := t.TempDir()
	put(t, objectstore.NewDirectory(root, ""), "private", "")
	put(t, objectstore.NewSharedDirectory(root), "shared", "")
	if err := os.WriteFile(filepath.Join(root, "usual"), nil, 0o666); err != nil {
		t.Fatal(err)
	}

	modeOf := func(name string) fs.FileMode {
		info, err := os.Stat(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		return info.Mode()
	}
	if modeOf("private") != 0o600 || modeOf("shared") != modeOf("usual") {
		t.Errorf("the modes are %s and %s", modeOf("private"), modeOf("shared"))
	}
}

func TestAServersErrorIsAnOutageInEveryCloud(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for the retries")
	}

	forEachCloud(t, func(t *testing.T, c *cloud) {
		c.set(func() { c.refuses = answer(http.StatusInternalServerError, "InternalError") })
		if err := c.Replace(t.Context(), "a", "", nil); !aws.IsTransient(err) {
			t.Errorf("got %v", err)
		}
	})
}
