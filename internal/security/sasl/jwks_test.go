package sasl

import (
	"encoding/pem"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// keySet returns the provider's document, with its key under an id and after a key that Go cannot use. Go cannot
// parse the key's certificate either.
func (p *provider) keySet(id string) string {
	p.t.Helper()
	data, err := os.ReadFile(strings.TrimPrefix(p.url, "file://"))
	if err != nil {
		p.t.Fatal(err)
	}
	return strings.NewReplacer(`"k1"`, `"`+id+`","x5c":["AAAA"]`, "[", `[{"kty":"OKP","crv":"Ed448","kid":"rare","x":"AA"},`).Replace(string(data))
}

func TestAProviderWithAPrivateAuthorityCanRotateItsKeys(t *testing.T) {
	first, second := newProvider(t), newProvider(t)
	var document atomic.Value
	var fetches atomic.Int32
	document.Store(first.keySet("first"))
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fetches.Add(1)
		_, _ = io.WriteString(w, document.Load().(string))
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()

	k := &keyring{o: OAuth{URL: server.URL, MostRetry: 10 * time.Second}, log: slog.New(slog.DiscardHandler), wake: make(chan struct{}, 1)}
	if err := k.fetch(t.Context()); err == nil {
		t.Error("an unknown authority was trusted")
	}
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	k.o.Options = map[string]string{"ssl.truststore.certificates": string(authority)}
	if err := k.fetch(t.Context()); err != nil {
		t.Fatal(err)
	}
	now, claims := time.Unix(10_000, 0), map[string]any{"sub": "alice", "exp": 20_000}
	if _, err := k.check(first.sign("first", claims), now); err != nil {
		t.Errorf("a token of the first key: %v", err)
	}
	document.Store(second.keySet("second"))
	if _, err := k.check(second.sign("second", claims), now); err != nil {
		t.Errorf("the first token of a new key: %v", err)
	}
	for range 5 {
		if _, err := k.check(first.sign("first", claims), now.Add(time.Second)); err == nil {
			t.Error("a token of a withdrawn key was accepted")
		}
	}
	if n := fetches.Load(); n != 2 {
		t.Errorf("the keys were fetched %d times, want 2", n)
	}
}
