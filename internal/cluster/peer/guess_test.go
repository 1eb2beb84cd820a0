package peer

import (
	"sync/atomic"
	"testing"

	"github.com/klamm/klamm/internal/protocol/wire"
)

func TestAWrongGuessOfTheFetchVersionFailsOnce(t *testing.T) {
	const older = 15
	newest, _ := wire.APIOf(fetchKey)
	var downgraded atomic.Bool

	answer := func(h wire.Header, _ wire.Message) wire.Message {
		if downgraded.Load() && h.Version > older {
			return nil
		}
		return wire.NewFetchResponse()
	}

	bubble(t, answer, func(t *testing.T, c *Client, n *node, _ *network) {
		fetch := func() (int16, error) {
			conn, err := c.Connect(t.Context(), "a:1")
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			version, _, err := conn.Call(t.Context(), wire.NewFetchRequest())
			return version, err
		}

		for range 2 {
			if version, err := fetch(); err != nil || version != newest.Max {
				t.Fatalf("version %d, %v; want %d", version, err, newest.Max)
			}
		}

		downgraded.Store(true)
		n.serves = []wire.ApiVersionsResponseApiVersion{{ApiKey: fetchKey, MaxVersion: older}}
		if _, err := fetch(); err == nil {
			t.Error("the first Fetch has waited for the versions")
		}
		if version, err := fetch(); err != nil || version != older {
			t.Errorf("version %d, %v; want %d", version, err, older)
		}
	})
}
