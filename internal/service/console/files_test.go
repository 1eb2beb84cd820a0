package console

import (
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

var record = flag.Bool("record", false, "store the hash of the sources in dist, as make console does after a build")

// sourceHash covers everything that goes into a build.
func sourceHash(t *testing.T) string {
	hash := sha256.New()
	err := filepath.WalkDir("web", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == "node_modules":
			return fs.SkipDir
		case entry.IsDir() || strings.HasPrefix(entry.Name(), ".") || strings.HasSuffix(path, ".test.ts"):
			return nil
		}
		content, err := os.ReadFile(path)
		content = bytes.ReplaceAll(content, []byte("\r\n"), []byte("\n")) // as Git may check it out
		fmt.Fprintf(hash, "%s %d\n%s", filepath.ToSlash(path), len(content), content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", hash.Sum(nil))
}

func TestBuiltFilesAreCurrent(t *testing.T) {
	const file = "dist/sources.sha256"
	want := sourceHash(t)
	if *record {
		if err := os.WriteFile(file, []byte(want+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, _ := os.ReadFile(file); strings.TrimSpace(string(got)) != want {
		t.Fatal("the files in web have changed since dist was built; run make console, and commit dist")
	}
}

func TestThePageAndItsFilesAreServedWithAndWithoutGzip(t *testing.T) {
	get := func(path, encoding string) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
		r.Header.Set("Accept-Encoding", encoding)
		serveFile(w, r, "")
		return w
	}
	page := get("/topics/orders", "")
	nonce := regexp.MustCompile(`'nonce-(\w+)'`).FindStringSubmatch(page.Header().Get("Content-Security-Policy"))
	script := regexp.MustCompile(`src="\.(/assets/[^"]+)"`).FindStringSubmatch(page.Body.String())
	if nonce == nil || script == nil || !strings.Contains(page.Body.String(), nonce[1]) {
		t.Fatalf("%v\n%s", page.Header(), page.Body)
	}
	plain, compressed := get(script[1], ""), get(script[1], "gzip, br")
	if !utf8.Valid(plain.Body.Bytes()) || compressed.Header().Get("Content-Encoding") != "gzip" || compressed.Body.Len() >= plain.Body.Len() {
		t.Errorf("%d bytes with %v, and %d with %v", plain.Body.Len(), plain.Header(), compressed.Body.Len(), compressed.Header())
	}
	if licences := get("/assets/licenses.txt", "").Body.String(); !strings.Contains(licences, "react") || !strings.Contains(licences, "ibm-plex-sans") {
		t.Error("licences are missing")
	}
	if w := get("/assets/../sources.sha256", ""); w.Code != http.StatusNotFound {
		t.Errorf("a file outside the assets: %d", w.Code)
	}
}
