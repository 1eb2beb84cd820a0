package maven

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/process/version"
)

// Central is the URL of Maven Central.
const Central = "https://repo.maven.apache.org/maven2"

const (
	maxFileBytes     = 2 << 30
	maxDocumentBytes = 8 << 20
	idleTimeout      = time.Minute
	attempts         = 4
)

// ErrNotFound is wrapped by the error for a file that no repository has.
var ErrNotFound = errors.New("not found")

// Client reads from repositories. It ignores those that POMs name. It is safe for concurrent use.
type Client struct {
	repositories []*url.URL
}

// NewClient returns a client that tries repositories in their order. A URL may have a user and a password, which
// errors leave out. The word central, or an empty list, means Maven Central.
func NewClient(repositories []string) (*Client, error) {
	if len(repositories) == 0 {
		repositories = []string{Central}
	}

	c := &Client{}
	for i, address := range repositories {
		if address == "central" {
			address = Central
		}
		u, err := url.Parse(address)
		if err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
			return nil, fmt.Errorf("repository %d is neither central nor a URL such as %s", i+1, Central)
		}
		c.repositories = append(c.repositories, u)
	}
	return c, nil
}

// Download writes an artifact to a file, and checks it against the given SHA-256 sum, or else against the repository's
// checksum. After an error, the file does not exist.
func (c *Client) Download(ctx context.Context, a Artifact, sum, path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}

	err = errors.Join(c.fetch(ctx, a, sum, file, maxFileBytes), file.Close())
	if err != nil {
		os.Remove(path)
	}
	return err
}

func (c *Client) fetch(ctx context.Context, a Artifact, sum string, w io.Writer, maxBytes int64) error {
	if err := a.validate(); err != nil {
		return err
	}

	var tried []string
	for _, repository := range c.repositories {
		u := repository.JoinPath(a.Path())
		hashes := map[string]hash.Hash{"sha1": sha1.New(), "sha256": sha256.New(), "sha512": sha512.New()}

		err := get(ctx, u, io.MultiWriter(w, hashes["sha1"], hashes["sha256"], hashes["sha512"]), maxBytes)
		switch {
		case errors.Is(err, ErrNotFound):
			tried = append(tried, withoutSecrets(repository))
		case err != nil:
			return err
		case sum != "":
			return compareSum(u, hashes["sha256"], sum)
		default:
			return verify(ctx, repository, a, hashes)
		}
	}
	return fmt.Errorf("%s (%s) was %w in %s", a, a.File(), ErrNotFound, strings.Join(tried, " or "))
}

// verify compares a download with the checksum beside it. That can only reveal damage, so SHA-1, which every
// repository has, is as good as the others.
func verify(ctx context.Context, repository *url.URL, a Artifact, hashes map[string]hash.Hash) error {
	u := repository.JoinPath(a.Path())
	for _, algorithm := range []string{"sha1", "sha256", "sha512"} {
		var published bytes.Buffer
		err := get(ctx, repository.JoinPath(a.Path()+"."+algorithm), &published, 4096)
		if err == nil {
			return compareSum(u, hashes[algorithm], published.String())
		}
		if !errors.Is(err, ErrNotFound) {
			return err
		}
	}
	return fmt.Errorf("%s has no checksum in its repository; download and check it yourself", withoutSecrets(u))
}

// compareSum accepts a sum with a file's name before or after it, as old tools wrote them.
func compareSum(u *url.URL, h hash.Hash, want string) error {
	got := hex.EncodeToString(h.Sum(nil))
	if slices.Contains(strings.Fields(strings.ToLower(want)), got) {
		return nil
	}
	return fmt.Errorf("%s has the wrong checksum %s instead of %.128q, so it is damaged or was changed",
		withoutSecrets(u), got, strings.TrimSpace(want))
}

// get copies a response's body to w. It writes nothing if it returns ErrNotFound.
func get(ctx context.Context, u *url.URL, w io.Writer, maxBytes int64) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idle := time.AfterFunc(idleTimeout, func() { cancel(fmt.Errorf("no data arrived for %v", idleTimeout)) })
	defer idle.Stop()

	response, err := request(ctx, u)
	if err != nil {
		return fmt.Errorf("download %s: %w", withoutSecrets(u), cmp.Or(context.Cause(ctx), err))
	}
	defer response.Body.Close()

	n, err := io.Copy(io.MultiWriter(w, keepAlive{idle}), io.LimitReader(response.Body, maxBytes+1))
	if err != nil {
		return fmt.Errorf("the download of %s is incomplete after %d bytes: %w", withoutSecrets(u), n, err)
	}
	if n > maxBytes {
		return fmt.Errorf("%s is larger than %d bytes", withoutSecrets(u), maxBytes)
	}
	return nil
}

// request returns a response with the status 200. It retries while the repository is overloaded.
func request(ctx context.Context, u *url.URL) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("User-Agent", "klamm/"+version.Current)
	r.Header.Set("Accept-Encoding", "identity") // or Go would unpack a .tar.gz that is served as gzip

	for attempt := 1; ; attempt++ {
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			return nil, errors.Unwrap(err) // without the URL, whose user may be a token
		}
		status := response.StatusCode
		if status == http.StatusOK {
			return response, nil
		}
		response.Body.Close()

		if status == http.StatusNotFound {
			return nil, ErrNotFound
		}
		if attempt == attempts || status < 500 && status != http.StatusTooManyRequests {
			return nil, fmt.Errorf("the repository answered %s", response.Status)
		}

		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(50 * time.Millisecond << (2 * attempt)):
		}
	}
}

// keepAlive restarts a timer with each write.
type keepAlive struct{ idle *time.Timer }

func (k keepAlive) Write(p []byte) (int, error) {
	k.idle.Reset(idleTimeout)
	return len(p), nil
}

func withoutSecrets(u *url.URL) string {
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()
}
