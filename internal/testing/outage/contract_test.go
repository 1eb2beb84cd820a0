package outage_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/testing/outage"
)

var errRefused = errors.New("refused")

func TestACarefulClientKeepsTheContract(t *testing.T) {
	outage.Run(t, outage.Subject{
		Start:    startEcho,
		IsOutage: func(err error) bool { return !errors.Is(err, errRefused) },
		Virtual:  true,
		HTTP:     true,
	})
}

func startEcho(t *testing.T, network *outage.Network) outage.Site {
	serve := func(demoted *atomic.Bool) string {
		return network.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Query().Get("wrong") == "true":
				w.WriteHeader(http.StatusUnauthorized)
			case demoted.Load():
				w.WriteHeader(http.StatusServiceUnavailable)
			default:
				_, _ = io.WriteString(w, r.URL.Path)
			}
		}))
	}

	var demoted atomic.Bool
	return outage.Site{
		Server: serve(&demoted),
		Failover: func() string {
			demoted.Store(true)
			return serve(new(atomic.Bool))
		},
		Open: func(t *testing.T, login outage.Login) outage.Client {
			client := &http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: network.Dial}}
			t.Cleanup(client.CloseIdleConnections)

			return outage.Client{Step: func(_ context.Context, n int) error {
				return get(client, fmt.Sprintf("http://%s/%d?wrong=%t", login.Address, n, login.WrongPassword))
			}}
		},
	}
}

func get(client *http.Client, url string) error {
	response, err := client.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if _, err := io.ReadAll(response.Body); err != nil || response.StatusCode == http.StatusOK {
		return err
	}
	if response.StatusCode == http.StatusUnauthorized {
		return errRefused
	}

	seconds, _ := strconv.Atoi(response.Header.Get("Retry-After"))
	<-time.After(time.Duration(seconds) * time.Second)
	client.CloseIdleConnections()
	return errors.New(response.Status)
}
