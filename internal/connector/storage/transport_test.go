package storage

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/testing/outage"
)

func TestOnlySilenceEndsATransfer(t *testing.T) {
	const pieces, pieceBytes = 24, 256 << 10

	// The server takes and sends a piece at each step, and falls silent at one of them.
	for _, silentAt := range []int{0, pieces / 2, pieces, pieces * 3 / 2, -1} {
		synctest.Test(t, func(t *testing.T) {
			start, lastStep := time.Now(), make(chan time.Time, 1)
			network := outage.InMemory()
			address := network.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
				for step := range 2 * pieces {
					switch {
					case step == silentAt:
						lastStep <- time.Now()
						<-t.Context().Done()
						return
					case step < pieces:
						<-time.After(silenceTimeout / 10)
						_, _ = io.CopyN(io.Discard, q.Body, pieceBytes)
					default:
						<-time.After(silenceTimeout / 2)
						_, _ = w.Write([]byte("x"))
						w.(http.Flusher).Flush()
					}
				}
			}))

			client := newClient(&http.Transport{DialContext: network.Dial, DisableKeepAlives: true})
			response, err := client.Post("http://"+address, "", bytes.NewReader(make([]byte, pieces*pieceBytes)))
			if err == nil {
				defer response.Body.Close()
				_, err = io.ReadAll(response.Body)
			}

			if silentAt < 0 && err != nil {
				t.Errorf("a slow transfer has failed after %v: %v", time.Since(start), err)
			}
			if silentAt >= 0 && (!errors.Is(err, errSilent) || time.Since(<-lastStep) > silenceTimeout) {
				t.Errorf("with silence at step %d, the request has ended after %v: %v", silentAt, time.Since(start), err)
			}
		})
	}
}
