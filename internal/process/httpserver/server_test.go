package httpserver

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/node/memnet"
)

func TestTheServerHasEndedWhenItsPagesHave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := memnet.Listen("admin:1")
		a, err := listenAt(func(_, _ string) (net.Listener, error) { return l, nil }, "")
		if err != nil {
			t.Fatal(err)
		}
		left := false
		a.mux.HandleFunc("GET /slow", func(_ http.ResponseWriter, r *http.Request) {
			<-r.Context().Done()
			<-time.After(time.Second) // it still looks at the node
			left = true
		})
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- a.Run(ctx) }()
		c, err := l.Dial(ctx)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := io.WriteString(c, "GET /slow HTTP/1.1\r\nHost: admin\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		if !left {
			t.Error("it has ended, and a page is still being made")
		}
		time.Sleep(2 * time.Second) // so that the page can end whatever run does
	})
}

func TestTheDeadlineOfOnePageIsNotThatOfTheNext(t *testing.T) {
	a, err := listenAt(net.Listen, "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer a.listener.Close()
	a.mux.HandleFunc("GET /late", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "late")
		_ = http.NewResponseController(w).SetWriteDeadline(time.Unix(1, 0))
	})
	a.mux.HandleFunc("GET /next", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "next") })
	w := &deadlined{header: http.Header{}}
	for _, page := range []string{"/late", "/next"} {
		r, err := http.NewRequest(http.MethodGet, page, nil)
		if err != nil {
			t.Fatal(err)
		}
		a.server.Handler.ServeHTTP(w, r)
	}
	if time.Until(w.until) < queueTimeout {
		t.Errorf("the page after one with a deadline is to be written until %s", w.until)
	}
}

// However many ask for pages over and over, the node spends little of its time on them, and tells at once that it is alive.
func TestPagesLeaveTheProcessorToClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, err := listenAt(func(_, _ string) (net.Listener, error) { return memnet.Listen("admin:1"), nil }, "")
		if err != nil {
			t.Fatal(err)
		}
		const takes = 50 * time.Millisecond
		made := map[string]*atomic.Int64{"/busy": {}, "/debug/pprof/busy": {}}
		for path, n := range made {
			a.mux.HandleFunc("GET "+path, func(http.ResponseWriter, *http.Request) { time.Sleep(takes); n.Add(1) })
		}
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		ask := func(path string) {
			a.server.Handler.ServeHTTP(&deadlined{header: http.Header{}}, httptest.NewRequestWithContext(ctx, http.MethodGet, path, nil))
		}
		var all sync.WaitGroup
		for path := range made {
			for range maxRequests / 2 {
				all.Go(func() {
					for ctx.Err() == nil {
						ask(path)
					}
				})
			}
		}
		ask("/livez")
		if waited := time.Since(began); waited > 0 {
			t.Errorf("it says after %s that it is alive", waited)
		}
		all.Wait()
		for path, n := range made {
			if spent := time.Duration(n.Load()) * takes; spent < 10*time.Second || spent > 25*time.Second {
				t.Errorf("in a minute %s of work went into %s, want a fifth of the time of one or two processors", spent, path)
			}
		}
	})
}

// However many requests one address has under way, such as logins with wrong passwords, another one gets an answer.
func TestOneAddressKeepsNobodyFromThePages(t *testing.T) {
	a := &Server{byAddr: map[string]int{}, maxRequests: maxRequests}
	for range maxRequests {
		if a.trackRequest("10.0.0.1", 1) {
			t.Fatal("there are too many too early")
		}
	}
	for _, step := range []struct {
		from    string
		tooMany bool
	}{{"10.0.0.1", true}, {"10.0.0.2", false}, {"10.0.0.2", true}} {
		if got := a.trackRequest(step.from, 1); got != step.tooMany {
			t.Errorf("a request from %s is refused: %t", step.from, got)
		}
	}
}

// Whoever holds connections, asks for pages over and over, or announces a body and never sends it, cannot keep others from learning whether
// the node is alive. A cluster manager would kill it.
func TestHealthChecksGetThrough(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := memnet.Listen("admin:1")
		a, err := listenAt(func(_, _ string) (net.Listener, error) { return l, nil }, "")
		if err != nil {
			t.Fatal(err)
		}
		a.mux.HandleFunc("GET /slow", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- a.Run(ctx) }()
		ask := func(request string) net.Conn {
			time.Sleep(time.Millisecond)
			c, err := l.Dial(ctx)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.WriteString(c, request)
			synctest.Wait()
			return c
		}
		const alive, end = "GET /livez HTTP/1.1\r\nHost: admin\r\n", "\r\n"
		for _, request := range []string{alive, alive + end, alive + "Content-Length: 9\r\n" + end, "GET /slow HTTP/1.1\r\nHost: admin\r\n" + end} {
			for range 2 * maxConnections {
				defer ask(request).Close()
			}
			time.Sleep(2 * bodyTimeout)
			c := ask(alive + end)
			defer c.Close()
			c.SetReadDeadline(time.Now().Add(time.Second))
			if n, err := c.Read(make([]byte, 1)); n == 0 {
				t.Errorf("after many of %q, a health check gets no answer: %v", request, err)
			}
			a.mu.Lock()
			if a.open > maxConnections {
				t.Errorf("%d connections are open, want at most %d", a.open, maxConnections)
			}
			a.mu.Unlock()
		}
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

func TestWebsitesCannotReadThePagesOfThisMachine(t *testing.T) {
	for _, listener := range []string{"127.0.0.1:0", "localhost:0"} {
		a, err := listenAt(net.Listen, listener)
		if err != nil {
			t.Fatal(err)
		}
		defer a.listener.Close()
		for host, want := range map[string]int{"127.0.0.1:9644": 200, "[::1]:9644": 200, "localhost:9644": 200, "localhost": 200, "laptop:9644": 200, "": 200, "evil.example:9644": 403, "evil.example": 403} {
			r := httptest.NewRequest(http.MethodGet, "/metrics", nil)
			r.Host = host
			w := httptest.NewRecorder()
			a.server.Handler.ServeHTTP(w, r)
			if w.Code != want {
				t.Errorf("%s asked as %q: %d, want %d", listener, host, w.Code, want)
			}
		}
	}
}

// deadlined is a response on a connection that keeps its deadline.
type deadlined struct {
	header http.Header
	until  time.Time
}

func (d *deadlined) Header() http.Header                { return d.header }
func (d *deadlined) Write(p []byte) (int, error)        { return len(p), nil }
func (d *deadlined) WriteHeader(int)                    {}
func (d *deadlined) Flush()                             {}
func (d *deadlined) SetWriteDeadline(t time.Time) error { d.until = t; return nil }

// listenAt opens a server that has a page /metrics.
func listenAt(listen func(network, addr string) (net.Listener, error), addr string) (*Server, error) {
	s, err := Listen(Options{Name: "the test", Addr: addr, Listen: listen, Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		s.Handle("GET /metrics", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	}
	return s, err
}
