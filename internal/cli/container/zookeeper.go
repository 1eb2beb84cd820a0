package container

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/klamm/klamm/internal/foundation/config"
)

const keyZooKeeper = "zookeeper.connect"

const (
	// sessionTimeout is how long the claim of a broker outlives its crash.
	sessionTimeout = 4 * time.Second
	// claimTimeout is how long ZooKeeper may take to start, and then to end the session of a crashed broker.
	claimTimeout = 15 * time.Second
)

// session is the part of *zk.Conn that a claim needs.
type session interface {
	Create(path string, data []byte, flags int32, acl []zk.ACL) (string, error)
	Close()
}

// ClaimZooKeeper returns an error if the node expects ZooKeeper to join it with other brokers, because each of them
// would become a cluster of its own. The first broker holds an ephemeral znode until it calls release.
func (s *Setup) ClaimZooKeeper(ctx context.Context) (release func(), err error) {
	return s.claim(ctx, func(servers []string) (session, error) {
		conn, _, err := zk.Connect(servers, sessionTimeout, zk.WithLogger(log.New(io.Discard, "", 0)))
		return conn, err
	})
}

func (s *Setup) claim(ctx context.Context, connect func(servers []string) (session, error)) (func(), error) {
	nothing := func() {}
	if !s.has(keyZooKeeper) || s.has(keyVoters) || s.has("controller.quorum.bootstrap.servers") {
		return nothing, nil
	}

	for _, key := range []string{"default.replication.factor", "offsets.topic.replication.factor"} {
		if n, _ := strconv.Atoi(s.get(key)); n > 1 && !s.Formatted() {
			return nil, s.oneOfSeveral(fmt.Sprintf("%s is %d", s.name(key), n))
		}
	}

	// On localhost, Testcontainers starts the image's stand-in, which never answers.
	servers, chroot, _ := strings.Cut(s.get(keyZooKeeper), "/")
	if !strings.HasPrefix(servers, "localhost:") {
		if conn, err := connect(config.SplitList(servers)); err == nil {
			release, err := hold(ctx, conn, "/klamm-broker-"+url.PathEscape(chroot))
			if errors.Is(err, zk.ErrNodeExists) {
				return nil, s.oneOfSeveral("another one uses the same ZooKeeper")
			}
			if err == nil || ctx.Err() != nil {
				return release, err
			}
		}
	}

	if s.Config.NodeID > 1 && !s.Formatted() {
		return nil, s.oneOfSeveral(fmt.Sprintf("it has the id %d", s.Config.NodeID))
	}
	return nothing, nil
}

// hold creates an ephemeral znode, and creates it again whenever the session has expired. It takes over conn.
func hold(ctx context.Context, conn session, path string) (release func(), err error) {
	holding, cancel := context.WithCancel(context.WithoutCancel(ctx))
	results := make(chan error, 1)
	var wg sync.WaitGroup
	wg.Go(func() {
		for holding.Err() == nil {
			_, err := conn.Create(path, nil, zk.FlagEphemeral, zk.WorldACL(zk.PermRead))
			select {
			case results <- err:
			default: // hold has returned
			}

			select {
			case <-time.After(time.Second):
			case <-holding.Done():
			}
		}
	})
	release = func() {
		cancel()
		conn.Close()
		wg.Wait()
	}

	err = context.DeadlineExceeded
	timeout := time.After(claimTimeout)
	for {
		select {
		case result := <-results:
			if result == nil {
				return release, nil
			}
			if errors.Is(result, zk.ErrNodeExists) && !errors.Is(err, zk.ErrNodeExists) {
				err = result
				timeout = time.After(claimTimeout)
			}
		case <-timeout:
			release()
			return nil, err
		case <-ctx.Done():
			release()
			return nil, ctx.Err()
		}
	}
}

// oneOfSeveral returns the refusal, with the lines that make a cluster of such brokers.
func (s *Setup) oneOfSeveral(evidence string) error {
	protocols := "CONTROLLER:PLAINTEXT"
	port := 9190
	for _, l := range s.Config.Listeners {
		protocols += "," + l.Name + ":" + l.Protocol
		if l.Port == port {
			port++
		}
	}

	lines := []string{
		fmt.Sprintf("this broker is one of several, as %s, but ZooKeeper cannot join Klamm's nodes into a cluster.", evidence),
		fmt.Sprintf("Remove %s. That is enough for a single broker. For a cluster, give each broker", s.name(keyZooKeeper)),
		"its own id, an empty volume and these lines, with the ids, hosts and controller ports of all:",
		fmt.Sprintf("%s=%d", s.name("node.id"), s.Config.NodeID),
		s.name("process.roles") + "=broker,controller",
		fmt.Sprintf("%s=1@HOST1:%d,2@HOST2:%[2]d,3@HOST3:%[2]d", s.name(keyVoters), port),
		s.name(keyControllers) + "=CONTROLLER",
		fmt.Sprintf("%s=%s,CONTROLLER://:%d", s.name("listeners"), s.get("listeners"), port),
		s.name("listener.security.protocol.map") + "=" + protocols,
	}
	return errors.New(strings.Join(lines, "\n"))
}
