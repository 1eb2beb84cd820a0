package websocket_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	ws "github.com/coder/websocket"

	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/flow/websocket"
)

type point struct{ X, Y int }

// serve returns a connection to a server that calls Serve, and a channel for the result of that call.
func serve(t *testing.T, incoming flow.Sink[point], outgoing flow.Source[point]) (*ws.Conn, <-chan error) {
	result := make(chan error, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, err := ws.Accept(w, r, nil)
		if err == nil {
			err = websocket.Serve(r.Context(), conn, incoming, outgoing)
		}
		result <- err
	}))
	t.Cleanup(server.Close)
	conn, _, err := ws.Dial(t.Context(), server.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.CloseNow() })
	return conn, result
}

func idle() flow.Source[point] { return flow.FromChan(make(chan point)) }

func TestTheSinkFinishesItsMessagesAfterThePeerCloses(t *testing.T) {
	total := make(chan int, 1)
	sum := func(s flow.Source[point]) flow.Source[int] {
		return flow.Fold(s, 0, func(sum int, p point) int { return sum + p.Y })
	}
	conn, result := serve(t, flow.Via(sum, flow.ToChan(total)), idle())
	if err := websocket.Serve(t.Context(), conn, flow.ToChan(make(chan point)), flow.Of(point{1, 2}, point{3, 4})); err != nil {
		t.Fatal(err)
	}
	if err := <-result; err != nil || <-total != 6 {
		t.Errorf("got %v, or a wrong sum", err)
	}
}

func TestABadMessageEndsTheConnection(t *testing.T) {
	conn, result := serve(t, flow.ToChan(make(chan point)), idle())
	if err := flow.Of("{").To(t.Context(), websocket.To[string](conn)); err != nil {
		t.Fatal(err)
	}
	if _, err := websocket.From[point](conn).Collect(t.Context()); ws.CloseStatus(err) != ws.StatusInternalError {
		t.Errorf("the peer got %v", err)
	}
	if err := <-result; err == nil || !strings.Contains(err.Error(), "not JSON") {
		t.Errorf("got %v", err)
	}
}

func TestTheErrorOfTheSourceStaysOnTheServer(t *testing.T) {
	secret := errors.New("secret")
	failing := flow.FromSeq2(func(yield func(point, error) bool) { yield(point{}, secret) })
	conn, result := serve(t, flow.ToChan(make(chan point)), failing)
	_, err := websocket.From[point](conn).Collect(t.Context())
	if ws.CloseStatus(err) != ws.StatusInternalError || strings.Contains(err.Error(), "secret") {
		t.Errorf("the peer got %v", err)
	}
	if err := <-result; err != secret {
		t.Errorf("got %v", err)
	}
}

func TestABrokenConnectionIsAnError(t *testing.T) {
	conn, result := serve(t, flow.ToChan(make(chan point)), idle())
	conn.CloseNow()
	if err := <-result; err == nil {
		t.Error("no error")
	}
}
