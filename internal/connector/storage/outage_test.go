package storage

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/testing/outage"
)

func TestTheSinksKeepTheContractForOutages(t *testing.T) {
	for name, sink := range map[string]Sink{"S3": S3(), "HDFS": HDFS(), "HDFS3": HDFS3()} {
		t.Run(name, func(t *testing.T) {
			address := fakeHDFSURL
			if name == "S3" {
				address = fakeS3URL
			}

			outage.Run(t, outage.Subject{
				Start: func(t *testing.T, network *outage.Network) outage.Site {
					f := newFixture(t, address, "flush.size", "1")
					f.sink = sink
					return f.site(t, network)
				},
				IsOutage: connect.IsRetriable,
				Virtual:  true,
				Limit:    5 * time.Minute,
				HTTP:     true,
			})
		})
	}
}

// The sink asks for a role through the store's client. It retries even a refusal, because a trust policy may change.
func TestTheRoleOfTheS3SinkKeepsTheContractForOutages(t *testing.T) {
	start := func(t *testing.T, network *outage.Network) outage.Site {
		f := newFixture(t, fakeS3URL, "flush.size", "1", keyProvider, roleProvider, keyRole, "arn")
		store := f.site(t, network)

		return outage.HTTPSite(t, network, http.HandlerFunc(assumeRole), func(t *testing.T, login outage.Login) outage.Client {
			t.Setenv("AWS_ENDPOINT_URL_STS", "http://"+login.Address)
			client := store.Open(t, outage.Login{Address: store.Server})
			f.set(keyProvider, "", keyRole, "") // the files are verified without the role

			return outage.Client{Verify: client.Verify, Step: func(ctx context.Context, n int) error {
				<-time.After(roleLife)
				return client.Step(ctx, n)
			}}
		})
	}

	outage.Run(t, outage.Subject{Start: start, IsOutage: connect.IsRetriable, Virtual: true, HTTP: true, Anonymous: true})
}

const roleLife = time.Second

func assumeRole(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprintf(w, "<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>klamm</AccessKeyId>"+
		"<SecretAccessKey>s</SecretAccessKey><Expiration>%s</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>",
		time.Now().Add(roleLife).UTC().Format(time.RFC3339))
}

func (f *fixture) site(t *testing.T, network *outage.Network) outage.Site {
	f.sink.transport = func(connect.Env) (http.RoundTripper, error) {
		transport := transportWith(nil)
		transport.Proxy = nil
		transport.DialContext = network.Dial
		return transport, nil
	}

	return outage.HTTPSite(t, network, http.HandlerFunc(f.serve), func(t *testing.T, login outage.Login) outage.Client {
		scheme, _, _ := strings.Cut(f.config[keyStoreURL], ":")
		f.set(keyStoreURL, scheme+"://"+login.Address, keyAccessKey, login.Password("klamm"), "klamm.hdfs.user", login.Password("klamm"))

		task := f.open()
		t.Cleanup(func() { _ = task.Close() })
		return outage.Client{Step: stepper(task), Verify: f.verify}
	})
}

// serve passes a request to the fake, unless its user is unknown.
func (f *fixture) serve(w http.ResponseWriter, q *http.Request) {
	switch {
	case strings.Contains(q.Header.Get("Authorization"), "Credential=wrong"):
		failS3(w, http.StatusForbidden, "InvalidAccessKeyId")
	case q.URL.Query().Get("user.name") == "wrong":
		http.Error(w, `{"RemoteException":{"exception":"AccessControlException"}}`, http.StatusForbidden)
	default:
		q.URL.Scheme, q.URL.Host = "http", q.Host // for redirects
		response, _ := f.send(q)
		maps.Copy(w.Header(), response.Header)
		w.WriteHeader(response.StatusCode)
		_, _ = io.Copy(w, response.Body)
	}
}

// stepper calls a task as the worker does, which repeats only the call that has failed.
func stepper(task *task) func(context.Context, int) error {
	assigned, put := false, 0

	return func(ctx context.Context, n int) error {
		if !assigned {
			if _, err := task.Assign(ctx, []connect.TopicPartition{orders}); err != nil {
				return err
			}
			assigned = true
		}

		if put == n {
			if err := task.Put(ctx, numbered(n, n+1)); err != nil {
				return err
			}
			put++
		}

		stored, err := task.Flush(ctx, nil)
		if err == nil && stored[orders] != int64(n+1) {
			return fmt.Errorf("the task has stored the records before %d", stored[orders])
		}
		return err
	}
}

func (f *fixture) verify(count int) error {
	var want []string
	for n := range count {
		want = append(want, fmt.Sprintf(`{"n":%d,"odd":%t}`, n, n%2 == 1))
	}
	slices.Sort(want)

	if got := f.lines(); !slices.Equal(got, want) {
		return fmt.Errorf("got %v, want %d records", got, count)
	}
	return nil
}
