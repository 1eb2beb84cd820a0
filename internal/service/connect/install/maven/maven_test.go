package maven

import (
	"crypto/sha1"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func repositoryFiles(t testing.TB) []txtar.File {
	archive, err := txtar.ParseFile("testdata/repository.txtar")
	if err != nil {
		t.Fatal(err)
	}
	return archive.Files
}

// serve returns a client of an empty repository, and of one that needs a password.
func serve(t *testing.T, handle http.HandlerFunc) *Client {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "s3cret" {
			http.NotFound(w, r)
			return
		}
		handle(w, r)
	}))
	t.Cleanup(server.Close)

	client, err := NewClient([]string{server.URL, strings.Replace(server.URL, "//", "//me:s3cret@", 1) + "/"})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func TestResolveFollowsMavensRules(t *testing.T) {
	files := map[string]string{}
	for _, file := range repositoryFiles(t) {
		files["/"+file.Name] = string(file.Data)
		files["/"+file.Name+".sha1"] = fmt.Sprintf("%X  %s\n", sha1.Sum(file.Data), file.Name)
	}
	client := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if files[r.URL.Path] == "" {
			w.WriteHeader(http.StatusNotFound)
		}
		io.WriteString(w, files[r.URL.Path])
	})

	for name, want := range map[string]string{
		"app":        "[g:app:1 g:lib:2 g:imported:3 g:near:1 g:new:1 g:ranged:1.10 g:modern:1 g:inherited:1 g:deep:1]",
		"cycle":      "is part of a cycle",
		"escape":     `"g:x:../1" is not GROUP`,
		"unknown":    `"g:x:${v}" is not GROUP`,
		"incomplete": "a dependency of g:incomplete:1: g:gone:1 (gone-1.pom) was not found",
	} {
		got := fmt.Sprint(client.Resolve(t.Context(), []Artifact{{Group: "g", Name: name, Version: "1"}}, nil))
		if !strings.Contains(got, want) || strings.Contains(got, "s3cret") {
			t.Errorf("%s gives %s, want %s", name, got, want)
		}
	}
}

func TestOnlyAVerifiedDownloadLeavesAFile(t *testing.T) {
	var wasBusy atomic.Bool
	client := serve(t, func(w http.ResponseWriter, r *http.Request) {
		name := path.Base(r.URL.Path)
		switch {
		case strings.HasPrefix(name, "unchecked-1.jar."):
			http.NotFound(w, r)
		case strings.HasSuffix(name, ".sha1"):
			fmt.Fprintf(w, "%x", sha1.Sum([]byte("busy-1.jar")))
		case name == "busy-1.jar" && !wasBusy.Swap(true):
			w.WriteHeader(http.StatusTooManyRequests)
		case name == "private-1.jar":
			w.WriteHeader(http.StatusForbidden)
		case name == "short-1.jar":
			w.Header().Set("Content-Length", "100")
		default:
			io.WriteString(w, name)
		}
	})

	for name, want := range map[string]string{
		"busy":      "<nil>",
		"changed":   "wrong checksum",
		"unchecked": "has no checksum",
		"private":   "403 Forbidden",
		"short":     "is incomplete",
	} {
		file := filepath.Join(t.TempDir(), "file")
		err := client.Download(t.Context(), Artifact{Group: "g", Name: name, Version: "1"}, "", file)
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "s3cret") {
			t.Errorf("%s gives %s, want %s", name, got, want)
		}
		if _, missing := os.Stat(file); (missing == nil) != (err == nil) {
			t.Errorf("%s gives %v, and its file %v", name, err, missing)
		}
	}
}

func FuzzAPOMNamesOnlyLocalFiles(f *testing.F) {
	for _, file := range repositoryFiles(f) {
		mutate.Add(f, 10, file.Data)
	}

	f.Fuzz(func(t *testing.T, data []byte) {
		p, err := parsePOM(data)
		if err != nil {
			return
		}

		p.interpolate()
		for _, d := range p.Dependencies {
			inRange("1.0", d.Version)
			if d.validate() == nil && (!filepath.IsLocal(d.Path()) || path.Base(d.File()) != d.File()) {
				t.Errorf("%s is accepted", d.Path())
			}
		}
	})
}
