package websocket_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"

	ws "github.com/coder/websocket"

	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/flow/websocket"
)

func ExampleServe() {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, err := ws.Accept(w, r, nil)
		if err != nil {
			return // Accept has answered the request.
		}
		heard := make(chan string)
		answers := flow.Map(flow.FromChan(heard), strings.ToUpper).Take(2)
		if err := websocket.Serve(r.Context(), conn, flow.ToChan(heard), answers); err != nil {
			log.Print(err)
		}
	}))
	defer server.Close()

	ctx := context.Background()
	conn, _, err := ws.Dial(ctx, server.URL, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer conn.CloseNow()
	fmt.Println(flow.Of("hello", "there").To(ctx, websocket.To[string](conn)))
	fmt.Println(websocket.From[string](conn).Collect(ctx))
	// Output:
	// <nil>
	// [HELLO THERE] <nil>
}
