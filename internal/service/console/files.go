package console

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"embed"
	"io"
	"net/http"
	"path"
	"strconv"
	"strings"
)

// dist is what make console has built from the folder web. Files with the suffix .gz are served without it.
//
//go:embed dist
var dist embed.FS

// noncePlaceholder is where index.html gets the nonce that the SQL editor needs for its styles.
const noncePlaceholder = "STYLE-NONCE"

// serveFile serves a built file, or the page itself for every path that the page's router knows better. base is where the
// browser finds the page, and has no characters that HTML treats specially.
func serveFile(w http.ResponseWriter, r *http.Request, base string) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "the console's API is under /api/v1", http.StatusMethodNotAllowed)
		return
	}
	if !strings.HasPrefix(r.URL.Path, "/assets/") {
		serveIndex(w, base)
		return
	}
	content, err := dist.ReadFile("dist" + r.URL.Path)
	compressed := err != nil
	if compressed {
		if content, err = dist.ReadFile("dist" + r.URL.Path + ".gz"); err != nil {
			http.NotFound(w, r)
			return
		}
	}
	h := w.Header()
	h.Set("Content-Type", contentType(r.URL.Path))
	h.Set("Vary", "Accept-Encoding")
	if path.Ext(r.URL.Path) != ".txt" { // the other names have a hash of their content
		h.Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	if compressed && !acceptsGzip(r) {
		if plain, err := gzip.NewReader(bytes.NewReader(content)); err == nil {
			_, _ = io.Copy(w, plain) // the client may have gone
		}
		return
	}
	if compressed {
		h.Set("Content-Encoding", "gzip")
	}
	h.Set("Content-Length", strconv.Itoa(len(content)))
	_, _ = w.Write(content)
}

func serveIndex(w http.ResponseWriter, base string) {
	page, _ := dist.ReadFile("dist/index.html") // a test checks that it is there
	page = bytes.Replace(page, []byte(`<base href="/"`), []byte(`<base href="`+base+`/"`), 1)
	nonce := rand.Text()
	h := w.Header()
	h.Set("Content-Security-Policy", contentPolicy+"; style-src 'self' 'nonce-"+nonce+"'")
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Cache-Control", "no-store")
	_, _ = w.Write(bytes.ReplaceAll(page, []byte(noncePlaceholder), []byte(nonce)))
}

func acceptsGzip(r *http.Request) bool {
	return strings.Contains(r.Header.Get("Accept-Encoding"), "gzip")
}

// contentType does not ask package mime, whose answers depend on the machine's files and registry.
func contentType(name string) string {
	switch path.Ext(name) {
	case ".js":
		return "text/javascript; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".svg":
		return "image/svg+xml"
	case ".woff2":
		return "font/woff2"
	}
	return "text/plain; charset=utf-8"
}
