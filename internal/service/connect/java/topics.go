package java

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/kafka/incarnation"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

const (
	maxRecordBytes = 1_000_000
	// closeTimeout limits the requests of a worker that stops.
	closeTimeout = 5 * time.Second
)

// names are the group and the topics of Java's workers.
type names struct {
	group                  string
	config, status, offset store.Topic
}

func namesOf(o Options) names {
	n := names{
		group:  o.Spec.Config.String("group.id"),
		config: o.Spec.Topic("config"),
		status: o.Spec.Topic("status"),
		offset: o.Spec.Topic("offset"),
	}

	suffix := spec.JavaSuffix
	if o.Standalone {
		suffix += "-" + standaloneID(o)
		n.status.Partitions = 1
	}
	if o.Offsets.InFile() {
		n.offset.Name += suffix
		n.offset.Partitions = 1
	}

	n.group += suffix
	n.config.Name += suffix
	n.status.Name += suffix
	return n
}

// standaloneID tells a standalone worker from others, which share nothing with it. It stays the same after a crash, so
// the next run cleans up.
func standaloneID(o Options) string {
	var connectors []string
	for _, config := range o.Spec.Trusted {
		connectors = append(connectors, config["name"])
	}
	slices.Sort(connectors)

	host, _ := os.Hostname()
	file, _ := filepath.Abs(o.Spec.Config.String("offset.storage.file.filename")) // or else the working directory
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q", host, file, o.Spec.Config.String("group.id"), connectors))

	return fmt.Sprintf("%x", sum[:6])
}

func (n names) properties() map[string]string {
	values := map[string]string{"group.id": n.group}
	for kind, topic := range map[string]store.Topic{"config": n.config, "status": n.status, "offset": n.offset} {
		values[kind+".storage.topic"] = topic.Name
		values[kind+".storage.replication.factor"] = "-1" // the topic exists, but Java's worker asks to create it
	}

	return values
}

// topics reads and writes the topics of Java's workers. It is safe for concurrent use.
type topics struct {
	configs  *store.Configs
	statuses *store.Statuses
	guard    *statelog.Guard // of the status topic
	file     *offsetFile     // nil unless Klamm's offsets are in a file
	close    func()
}

// open returns the topics, and creates them if necessary. They hold nothing that cannot be made again, so it replaces
// lost ones. The caller holds the turn.
func (w *Worker) open(ctx context.Context) (*topics, error) {
	if err := w.o.Forbidden(); err != nil {
		return nil, err
	}
	if w.topics != nil && w.topics.problem() == nil {
		return w.topics, nil
	}

	if w.topics != nil {
		if err := w.topics.problem(); errors.Is(err, incarnation.ErrChanged) {
			return nil, err // Klamm's worker has to start again first, which pauses the connectors
		}

		w.topics.close()
		w.topics = nil
	}

	t, err := w.createTopics(ctx)
	if err != nil {
		return nil, fmt.Errorf("the topics of Java's workers: %w", err)
	}

	w.topics = t
	return t, nil
}

func (w *Worker) createTopics(ctx context.Context) (*topics, error) {
	const stakes = "Klamm writes it again"
	cl, n := w.o.Client, w.names

	t := &topics{guard: &statelog.Guard{Topic: n.status.Name, Stakes: stakes}}
	if err := w.createCopy(ctx, n.status, t.guard); err != nil {
		return nil, err
	}
	if err := w.createCopy(ctx, n.config, &statelog.Guard{Topic: n.config.Name, Stakes: stakes}); err != nil {
		return nil, err
	}

	offsets := w.o.Offsets
	if offsets.InFile() {
		offsets = store.NewOffsets(cl, w.o.Link, n.offset, store.NewOffsetsGuard(n.offset.Name, nil))
		t.file = &offsetFile{file: w.o.Offsets, topic: offsets, lent: map[string]bool{}}
	}
	if w.o.Standalone { // which creates its offset topic with the first read
		if _, err := offsets.Read(ctx, ""); err != nil {
			return nil, err
		}
	}

	t.statuses = store.NewStatuses(cl, t.guard)
	t.configs = store.NewCopyOfConfigs(statelog.Options{
		Client:            cl.Config,
		Topic:             n.config.Name,
		Stakes:            stakes,
		TransactionalID:   "connect-cluster-" + n.group + "-writer", // without the last word, it is the id of Java's leader
		ReplicationFactor: n.config.ReplicationFactor,
		MaxRecordBytes:    maxRecordBytes,
		Logger:            w.o.Logger,
	})

	following, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { t.configs.Run(following) })
	t.close = func() {
		cancel()
		wg.Wait()
	}

	return t, nil
}

// createCopy creates one of the topics. If it was deleted under a JVM, a broker may have created it again for that JVM,
// without compaction. Such a topic is deleted, so that the next attempt succeeds.
func (w *Worker) createCopy(ctx context.Context, topic store.Topic, guard *statelog.Guard) error {
	err := topic.CreateCompacted(ctx, w.o.Client, guard)
	if statelog.IsTopicError(err) {
		_, _ = w.o.Client.Admin.DeleteTopic(ctx, topic.Name) // without the right, err has the remedy
	}

	return err
}

// closeIfUnused stops reading the topics once nothing is left in Java, so that an operator can delete them.
func (w *Worker) closeIfUnused() {
	select {
	case w.turn <- struct{}{}:
		defer func() { <-w.turn }()
	default:
		return
	}

	v := w.current()
	if w.topics == nil || w.o.Standalone || len(v.connectors)+len(v.members)+len(w.connectors()) > 0 || !w.jvm.isIdle() {
		return
	}

	w.topics.close()
	w.topics = nil

	w.mu.Lock()
	defer w.mu.Unlock()
	w.view = view{}
}

// close ends the use of the topics, once the JVM has stopped. A standalone worker deletes its own.
func (w *Worker) close(ctx context.Context) {
	w.turn <- struct{}{} // for good, so that nobody opens them again
	if w.topics == nil {
		return
	}
	w.topics.close()

	if !w.o.Standalone {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()

	own := []string{w.names.config.Name, w.names.status.Name}
	if w.topics.file != nil {
		own = append(own, w.names.offset.Name)
		_ = w.topics.file.save(ctx) // otherwise the next run repeats the last records
	}
	_, _ = w.o.Client.Admin.DeleteTopics(ctx, own...) // otherwise the next run uses them
}

// problem returns a *statelog.TopicError if one of the topics is lost.
func (t *topics) problem() error { return cmp.Or(t.configs.Problem(), t.guard.Problem()) }

// restoreID returns the id of the restore that the cluster comes from, or "".
func (t *topics) restoreID() string { return t.guard.Incarnation().ID }

// authority returns the certificate authority of the JVMs. The first worker that asks creates it.
func (t *topics) authority(ctx context.Context) (string, error) {
	err := t.configs.Update(ctx, func(store.Snapshot) ([]store.Record, error) {
		if t.configs.Authority() != "" {
			return nil, nil
		}

		authority, err := newAuthority()
		return []store.Record{store.AuthorityRecord(authority)}, err
	})

	return t.configs.Authority(), err
}
