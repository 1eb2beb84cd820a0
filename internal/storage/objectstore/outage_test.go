package objectstore_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/klamm/klamm/internal/security/aws"
	"github.com/klamm/klamm/internal/storage/objectstore"
	"github.com/klamm/klamm/internal/storage/objectstore/azure"
	"github.com/klamm/klamm/internal/storage/objectstore/google"
	"github.com/klamm/klamm/internal/storage/s3"
	"github.com/klamm/klamm/internal/testing/outage"
)

// openers return each cloud's store at an address. Google's token service is there too, and asked for every request.
var openers = map[string]func(t *testing.T, address string, web *http.Client) (*objectstore.Remote, error){
	"S3": func(_ *testing.T, address string, web *http.Client) (*objectstore.Remote, error) {
		key := func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: "id", SecretAccessKey: secret}, nil
		}
		endpoint := url.URL{Scheme: "http", Host: address}

		client, err := s3.New(s3.Options{Endpoint: endpoint, Bucket: "klamm", Region: "r", HTTP: web, Credentials: key})
		return objectstore.NewBucket(client), err
	},
	"Azure": func(t *testing.T, address string, web *http.Client) (*objectstore.Remote, error) {
		o, _ := readOptions(logins["Azure with a key"](t, "http://"+address)...)
		return azure.Open(*o, web), nil
	},
	"Google": func(_ *testing.T, address string, web *http.Client) (*objectstore.Remote, error) {
		key, _ := json.Marshal(map[string]string{
			"type": "service_account", "client_email": "k@example.com", "private_key": signingKey(),
			"token_uri": "http://" + address + "/token",
		})

		o, _ := readOptions("gcs.bucket.name=klamm", "gcs.endpoint.url=http://"+address, "gcs.credentials.json="+string(key))
		return google.Open(*o, web)
	},
}

// cloudSite returns a cloud whose client runs a step for each item.
func cloudSite(name string, step func(context.Context, objectstore.Store, int) error) func(*testing.T, *outage.Network) outage.Site {
	return func(t *testing.T, network *outage.Network) outage.Site {
		c := &cloud{bucket: objectstore.NewFakeS3(), expired: answer(http.StatusForbidden, "InvalidAccessKeyId")}
		if name == "Azure" {
			c.bucket, c.expired = fakeContainer{}, answer(http.StatusForbidden, "AuthenticationFailed")
		}

		return outage.Site{Server: network.Serve(t, c), Open: func(t *testing.T, login outage.Login) outage.Client {
			c.set(func() { c.hasExpired = login.WrongPassword })

			web := aws.NewHTTPClient(&http.Transport{DialContext: network.Dial})
			t.Cleanup(web.CloseIdleConnections)
			remote, err := openers[name](t, login.Address, web)
			if err != nil {
				t.Fatal(err)
			}

			return outage.Client{Step: func(ctx context.Context, n int) error { return step(ctx, objectstore.Timely{Store: remote}, n) }}
		}}
	}
}

// writeAndRead stores an item, and compares all ways to read it.
func writeAndRead(ctx context.Context, store objectstore.Store, n int) error {
	key, content := fmt.Sprintf("items/%03d", n), fmt.Sprint("item ", n)
	if err := store.Put(ctx, key, strings.NewReader(content), int64(len(content))); err != nil {
		return err
	}

	whole, err := store.Get(ctx, key, 100)
	if err != nil {
		return err
	}
	rest := make([]byte, len(content)-1)
	if err := store.GetRange(ctx, key, 1, rest); err != nil {
		return err
	}

	var keys []string
	err = store.List(ctx, "items/", func(o objectstore.Object) error {
		keys = append(keys, o.Key)
		return nil
	})
	if err != nil {
		return err
	}

	if string(whole) != content || string(rest) != content[1:] || len(keys) != n+1 || !slices.Contains(keys, key) {
		return fmt.Errorf("item %d was read as %q and %q, among %q", n, whole, rest, keys)
	}
	return nil
}

func isOutage(err error) bool {
	_, isOfStore := errors.AsType[*objectstore.Error](err)
	lasting := []error{objectstore.ErrCredentials, objectstore.ErrDenied, objectstore.ErrNotFound, objectstore.ErrTooShort}

	return isOfStore && !slices.ContainsFunc(lasting, func(reason error) bool { return errors.Is(err, reason) })
}

func TestEveryCloudKeepsTheContractForOutages(t *testing.T) {
	for name := range openers {
		t.Run(name, func(t *testing.T) {
			outage.Run(t, outage.Subject{Start: cloudSite(name, writeAndRead), IsOutage: isOutage, Virtual: true, HTTP: true})
		})
	}
}

// A restore does not repeat a call, so one broken connection must not even be noticed.
func TestNoCallFailsAtOneBrokenConnection(t *testing.T) {
	for name := range openers {
		for _, midway := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				network := outage.InMemory()
				site := cloudSite(name, writeAndRead)(t, network)
				relay := outage.NewRelay(t, network, site.Server)
				client := site.Open(t, outage.Login{Address: relay.Addr()})

				for n, struck := 0, true; struck; n++ {
					relay.Inject(outage.Fault{Reset: true, Midway: midway, Skip: n})
					if err := client.Step(t.Context(), 0); err != nil {
						t.Fatalf("%s, with a break in answer %d (midway: %t): %v", name, n, midway, err)
					}
					struck = relay.Heal()
				}
			})
		}
	}
}

// openRefusing opens a store that gives every request the same answer.
func openRefusing(t *testing.T, name string, refuse func(http.ResponseWriter)) objectstore.Store {
	network := outage.InMemory()
	relay := outage.NewRelay(t, network, network.Serve(t, &cloud{refuses: refuse}))
	web := aws.NewHTTPClient(&http.Transport{DialContext: network.Dial})
	t.Cleanup(web.CloseIdleConnections)

	remote, err := openers[name](t, relay.Addr(), web)
	if err != nil {
		t.Fatal(err)
	}
	return objectstore.Timely{Store: remote}
}

func askForPause(seconds string) func(http.ResponseWriter) {
	return func(w http.ResponseWriter) {
		w.Header().Set("Retry-After", seconds)
		http.Error(w, "<html>", http.StatusServiceUnavailable)
	}
}

func TestAStoreThatKeepsThrottlingSaysSo(t *testing.T) {
	for name, code := range map[string]string{"S3": "SlowDown", "Google": "SlowDown", "Azure": "ServerBusy"} {
		for i, c := range []struct {
			answer    func(http.ResponseWriter)
			throttles bool
		}{
			{answer(http.StatusServiceUnavailable, code), true},
			{answer(http.StatusTooManyRequests, ""), true},
			{askForPause("1"), true},
			{answer(http.StatusServiceUnavailable, "ServiceUnavailable"), false},
		} {
			synctest.Test(t, func(t *testing.T) {
				for _, err := range everything(t.Context(), openRefusing(t, name, c.answer)) {
					text := errorText(err)
					if strings.Contains(text, "is throttling") != c.throttles || strings.Contains(text, "; check") == c.throttles {
						t.Errorf("%s, answer %d: %v", name, i, err)
					}
				}
			})
		}
	}
}

// Google is left out, because its mocked token service has the bucket's host, and so shares the pause.
func TestAPauseThatOutlastsACallIsThrottling(t *testing.T) {
	for _, name := range []string{"S3", "Azure"} {
		synctest.Test(t, func(t *testing.T) {
			_, err := openRefusing(t, name, askForPause("60")).Get(t.Context(), "a", 10)
			if !errors.Is(err, objectstore.ErrThrottled) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}
