// Package storage has the sinks that write records as files into S3 and HDFS, exactly once.
//
// Each partition of a topic has a state in the store, which says at which offset to continue. A task first stages its files where
// no reader sees them. It then commits them, by replacing the state with one that lists them, on the condition that nobody else has
// changed it. Only then does it publish them. After a crash, the next task publishes what the state lists. Nothing depends on a
// replay closing files at the same offsets, and a task that has lost its partition cannot commit over its successor.
package storage

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
	"github.com/klamm/klamm/internal/data/unavailable"
	"github.com/klamm/klamm/internal/foundation/retryafter"
)

// The classes of the sinks.
const (
	s3Class    = "io.confluent.connect.s3.S3SinkConnector"
	hdfsClass  = "io.confluent.connect.hdfs.HdfsSinkConnector"
	hdfs3Class = "io.confluent.connect.hdfs3.Hdfs3SinkConnector"
)

var (
	errConflict  = errors.New("another task has changed the state")
	errNotStaged = errors.New("the file is no longer staged")
)

// store is S3 or HDFS. Its methods may run concurrently, and mark outages as retriable. home is the path under which it keeps what
// belongs to one partition.
type store interface {
	// check verifies the rights on a directory and on a home, and changes nothing.
	check(ctx context.Context, directory, home string) error
	// load returns a partition's state and its version, or nil if there is none.
	load(ctx context.Context, home string) (data []byte, version string, err error)
	// save replaces the state that has the given version and the sequence number before this one, or returns errConflict.
	save(ctx context.Context, home string, sequence int64, version string, data []byte) (newVersion string, err error)
	// stage stores a file out of sight, for the state with that sequence number.
	stage(ctx context.Context, home string, sequence int64, path string, data []byte) (stagedFile, error)
	// publish makes a file appear whole at its path, or returns errNotStaged.
	publish(ctx context.Context, home string, file stagedFile) error
	// exists reports whether a file is published.
	exists(ctx context.Context, file stagedFile) (bool, error)
}

// sweeper is a store whose save does not remove what crashed tasks have staged.
type sweeper interface {
	// sweep tries to remove whatever is staged for the path of a file that has been published.
	sweep(ctx context.Context, path string)
}

// Sink writes files into one kind of store.
type Sink struct {
	class     string
	keys      func() []connect.Key
	validate  func(connect.Config) error
	openStore func(connect.Env, *http.Client) (store, error)
	transport func(connect.Env) (http.RoundTripper, error)
}

// S3 returns the sink for S3.
func S3() Sink { return Sink{s3Class, s3Keys, validateS3, openS3, newS3Transport} }

// HDFS returns the sink for HDFS, under the class of Confluent's connector for Hadoop 2.
func HDFS() Sink { return Sink{hdfsClass, hdfsKeys, validateHDFS, openHDFS, newTransport} }

// HDFS3 returns the same sink as HDFS, under the class for Hadoop 3.
func HDFS3() Sink { return Sink{hdfs3Class, hdfsKeys, validateHDFS, openHDFS, newTransport} }

// Definition implements connect.Connector.
func (s Sink) Definition() connect.Definition {
	return connect.Definition{
		Class:          s.class,
		Keys:           slices.Concat(s.keys(), commonKeys(), unavailable.Keys()),
		CheckUndefined: connecttls.RefuseDemands,
		Validate: func(config connect.Config) error {
			_, err := s.newLayout(config)
			return errors.Join(s.validate(config), validateFormat(config), err)
		},
	}
}

// ExactlyOnce implements connect.Deduplicator.
func (Sink) ExactlyOnce(connect.Config) bool { return true }

// Check implements connect.Checker.
func (s Sink) Check(ctx context.Context, env connect.Env) error {
	t, err := s.newTask(connect.SinkEnv{Env: env})
	if err != nil {
		return err
	}
	defer t.Close()
	return t.store.check(ctx, t.layout.root, t.layout.home(env.Name, connect.TopicPartition{Topic: "check"}))
}

// OpenSink implements connect.Sink.
func (s Sink) OpenSink(_ context.Context, env connect.SinkEnv) (connect.SinkTask, error) {
	return s.newTask(env)
}

func tlsNames() connecttls.Names { return connecttls.Names{Prefix: "klamm."} }

func newTransport(env connect.Env) (http.RoundTripper, error) {
	tlsConfig, err := tlsNames().Config(env)
	return transportWith(tlsConfig), err
}

func transportWith(tlsConfig *tls.Config) *http.Transport {
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		TLSClientConfig:     tlsConfig,
		IdleConnTimeout:     time.Minute,
		MaxIdleConnsPerHost: parallelism * parallelism,
		DisableCompression:  true,
	}
}

// newClient returns a client that follows no redirect, so that credentials reach no other host.
func newClient(transport http.RoundTripper) *http.Client {
	return &http.Client{
		Transport:     new(retryafter.Pauses).Transport(watchedTransport{next: transport}),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}
