package httpserver

import (
	"bufio"
	"bytes"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"testing"
)

func TestAClientThatSendsEverythingFirstGetsItsRefusal(t *testing.T) {
	refuse := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/read" {
			_, _ = io.ReadAll(http.MaxBytesReader(w, r.Body, 1<<10))
		}
		http.Error(w, "the limit is 1 KiB", http.StatusRequestEntityTooLarge)
	})
	s, err := Listen(Options{Addr: "127.0.0.1:0", Listen: net.Listen, API: refuse, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Run(t.Context()) })
	t.Cleanup(serving.Wait)

	body := make([]byte, 32<<20) // more than the sockets hold
	for name, r := range map[string]struct {
		path string
		body io.Reader
	}{
		"unread":      {"/", bytes.NewReader(body)},
		"partly read": {"/read", bytes.NewReader(body)},
		"in chunks":   {"/read", io.MultiReader(bytes.NewReader(body))},
	} {
		socket, err := net.Dial("tcp", s.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()

		request, _ := http.NewRequest(http.MethodPost, "http://localhost"+r.path, r.body)
		if err := request.Write(socket); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		response, err := http.ReadResponse(bufio.NewReader(socket), request)
		if err != nil || response.StatusCode != http.StatusRequestEntityTooLarge {
			t.Errorf("%s: got %v, %v", name, response, err)
		}
	}
}
