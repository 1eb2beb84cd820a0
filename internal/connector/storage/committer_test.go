package storage

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
)

func lineOf(r connect.Record) string {
	line, _ := json.Marshal(r.Value)
	return string(line)
}

func (f *fixture) wantRecords(count int) {
	f.t.Helper()
	var want []string
	for _, r := range numbered(0, count) {
		want = append(want, lineOf(r))
	}
	if slices.Sort(want); !slices.Equal(f.lines(), want) {
		f.t.Fatalf("want %d records once each, got %q", count, f.files())
	}
}

func TestACrashOfTheWorkerLeavesEachRecordOnce(t *testing.T) {
	onEachStore(t, func(t *testing.T, address string) {
		f := newFixture(t, address)
		connecttest.Sink{
			Connector: f.sink,
			Setup: func(t testing.TB) (map[string]string, func() []string) {
				f.t, f.config, f.targets = t, newFixture(t, address).config, map[string]bool{}
				return f.config, f.lines
			},
			Records:     numbered(0, 6),
			ID:          lineOf,
			ExactlyOnce: true,
		}.Crash(t)
	})
}

// fault fails one request, or that one and all later ones. The client of S3 retries only a brief one itself.
type fault struct{ afterEffect, crashes, brief bool }

// errOutage is a failure of the network that reaches the task at once, without the pauses of retries.
var errOutage = &tls.CertificateVerificationError{Err: errors.New("another server has answered")}

// network returns a network with the fault at a request, counted from 1, and its count of requests.
func (c fault) network(f *fixture, at int64) (roundTripper, *atomic.Int64) {
	var sent atomic.Int64
	return func(q *http.Request) (*http.Response, error) {
		n := sent.Add(1)
		if n < at || n > at && !c.crashes {
			return f.send(q)
		}
		if n == at && c.afterEffect {
			if response, err := f.send(q); err == nil {
				response.Body.Close()
			}
		}
		if c.brief {
			return nil, io.ErrUnexpectedEOF
		}
		return nil, errOutage
	}, &sent
}

// copyRecords plays the worker for a task that continues where the store says, and repeats each call once after an outage.
func (f *fixture) copyRecords(end int) error {
	ctx, to := f.t.Context(), f.open()
	var starts map[connect.TopicPartition]int64
	for _, call := range []func() error{
		func() (err error) { starts, err = to.Assign(ctx, []connect.TopicPartition{orders}); return err },
		func() error { return to.Put(ctx, numbered(int(starts[orders]), 3)) },
		func() error { return to.Put(ctx, numbered(max(int(starts[orders]), 3), end)) },
		func() error { _, err := to.Flush(ctx, nil); return err },
	} {
		err := call()
		if connect.IsRetriable(err) {
			err = call()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// withoutPauses runs a test of the fake S3 in virtual time, so that the pauses after failed requests cost nothing.
func withoutPauses(address string, test func(*testing.T)) func(*testing.T) {
	if address != fakeS3URL {
		return test
	}
	return func(t *testing.T) { synctest.Test(t, test) }
}

// The task after a crash closes its files at other offsets, as it does if they are closed by the clock.
func TestAFaultAtAnyRequestLeavesEachRecordOnce(t *testing.T) {
	onEachStore(t, func(t *testing.T, address string) {
		// On a real server all requests take minutes. The short form gives each kind of fault another sample of them.
		stride := int64(1)
		if testing.Short() && address != fakeS3URL && address != fakeHDFSURL {
			stride = 12
		}

		for i, c := range []fault{
			{}, {afterEffect: true}, {crashes: true}, {afterEffect: true, crashes: true}, {afterEffect: true, brief: true},
		} {
			for at, reached := 1+int64(i)*stride/5, true; reached; at += stride {
				reached = false
				t.Run(fmt.Sprintf("%+v at %d", c, at), withoutPauses(address, func(t *testing.T) {
					f := newFixture(t, address, keyPartitioner, "FieldPartitioner", "partition.field.name", "odd")
					network, sent := c.network(f, at)
					f.use(network)
					if err := f.copyRecords(6); err != nil && (!c.crashes || !connect.IsRetriable(err)) {
						t.Fatal(err)
					}
					if !c.crashes {
						f.wantRecords(6)
					}
					f.use(f.send)
					f.set("flush.size", "1")
					if err := f.copyRecords(7); err != nil {
						t.Fatal(err)
					}
					f.wantRecords(7)
					reached = sent.Load() >= at
				}))
			}
		}
	})
}

func TestATaskThatLostItsPartitionCannotCommit(t *testing.T) {
	onEachStore(t, func(t *testing.T, address string) {
		for _, before := range []int{0, 3} {
			f := newFixture(t, address)
			old := f.start()
			f.write(old, numbered(0, before)...)
			f.set("flush.size", "2")
			successor := f.start()
			f.write(successor, numbered(before, before+2)...)

			err := old.Put(t.Context(), numbered(before, before+3))
			if _, flushErr := old.Flush(t.Context(), nil); err != nil || !errors.Is(flushErr, errConflict) {
				t.Fatalf("the old task got %v and %v", err, flushErr)
			}
			f.write(successor, numbered(before+2, before+4)...)
			f.wantRecords(before + 4)
		}
	})
}

func TestWhatACrashHasStagedIsRemoved(t *testing.T) {
	for _, address := range []string{fakeS3URL, fakeHDFSURL} {
		f := newFixture(t, address)
		f.use(func(q *http.Request) (*http.Response, error) {
			if q.Header.Get("If-None-Match") != "" || q.URL.Query().Has("destination") {
				return nil, errOutage
			}
			return f.send(q)
		})
		wantError(t, f.copyRecords(3), "write the state")
		f.wantPaths()
		f.use(f.send)
		f.write(f.start(), numbered(0, 3)...)
		if bucket, ok := f.fake.(*fakeS3); ok && len(bucket.uploads) > 0 {
			t.Errorf("%d uploads are left", len(bucket.uploads))
		}
		if files, ok := f.fake.(fakeHDFS); ok && len(files) != 2 {
			t.Errorf("want a file and a state, got %q", files)
		}
	}
}

func TestPublishedFilesMayBeDeleted(t *testing.T) {
	f := newFixture(t, fakeS3URL)
	f.write(f.start(), numbered(0, 3)...)
	delete(f.fake.(*fakeS3).objects, f.config["topics.dir"]+"/orders/partition=0/orders+0+0000000000.json")
	if err := f.copyRecords(6); err != nil {
		t.Fatal(err)
	}
	f.wantPaths("orders/partition=0/orders+0+0000000003.json")
}

func TestAStateThatCannotBeFollowedStopsTheTask(t *testing.T) {
	for state, want := range map[string]string{
		`{"format":2,"sequence":1,"next":3}`: "newer version",
		`{"format":1,"seq`:                   "damaged",
		`{"format":1,"sequence":1,"next":3,"files":[{"path":"lost.json","size":9,"id":"7"}]}`: "lost.json: the file was committed",
	} {
		f := newFixture(t, fakeS3URL, "topics.dir", "topics")
		f.fake.(*fakeS3).objects["topics/_klamm/test/orders/0"] = []byte(state)
		wantError(t, f.copyRecords(6), want)
		f.wantPaths()
	}
}

func TestATopicThatWasCreatedAgainReplacesNoFile(t *testing.T) {
	f := newFixture(t, fakeS3URL)
	f.write(f.start(), numbered(0, 3)...)
	wantError(t, f.start().Put(t.Context(), numbered(0, 3)), "is back at offset 0")
}

func TestLargeFilesArriveWhole(t *testing.T) {
	onEachStore(t, func(t *testing.T, address string) {
		f := newFixture(t, address, "format.class", "StringFormat", "flush.size", "2", "s3.part.size", "5242880")
		first, second := strings.Repeat("a", 5<<20), "b"
		f.write(f.start(), record(0, first), record(1, second))
		if !slices.Equal(f.lines(), []string{first, second}) {
			t.Error("the file differs from its records")
		}
	})
}
