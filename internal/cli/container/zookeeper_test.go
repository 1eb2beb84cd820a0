package container

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-zookeeper/zk"
)

// scripted is a session that fails for a while.
type scripted struct {
	err    error
	until  time.Time
	closed atomic.Bool
}

func (s *scripted) Create(string, []byte, int32, []zk.ACL) (string, error) {
	if time.Now().Before(s.until) {
		return "", s.err
	}
	return "", nil
}

func (s *scripted) Close() { s.closed.Store(true) }

func TestOneOfSeveralBrokersForZooKeeperIsRefused(t *testing.T) {
	data := map[string]string{"var/lib/kafka/data/meta.properties": ""}
	for name, c := range map[string]struct {
		variable string
		files    map[string]string
		err      error
		lasts    time.Duration
		refused  bool
	}{
		"alone":                 {variable: "KAFKA_BROKER_ID=7"},
		"ZooKeeper starts late": {variable: "KAFKA_BROKER_ID=7", err: zk.ErrNoServer, lasts: 10 * time.Second},
		"after a crash":         {err: zk.ErrNodeExists, lasts: 2 * sessionTimeout},
		"second":                {err: zk.ErrNodeExists, lasts: time.Hour, files: data, refused: true},
		"replicas":              {variable: "KAFKA_DEFAULT_REPLICATION_FACTOR=3", refused: true},
		"unreachable":           {err: zk.ErrNoServer, lasts: time.Hour},
		"unreachable, id 2":     {variable: "KAFKA_BROKER_ID=2", err: zk.ErrNoServer, lasts: time.Hour, refused: true},
		"unreachable, has data": {variable: "KAFKA_BROKER_ID=2", err: zk.ErrNoServer, lasts: time.Hour, files: data},
	} {
		s, _, _ := mustRead(t, c.files, "KAFKA_CFG_ZOOKEEPER_CONNECT=zookeeper:2181", c.variable)
		synctest.Test(t, func(t *testing.T) {
			conn := &scripted{err: c.err, until: time.Now().Add(c.lasts)}
			release, err := s.claim(t.Context(), func([]string) (session, error) { return conn, nil })
			if strings.Contains(fmt.Sprint(err), "Remove KAFKA_CFG_ZOOKEEPER_CONNECT") != c.refused {
				t.Errorf("%s: %v", name, err)
			}
			if err != nil {
				return
			}

			release()
			if !conn.closed.Load() {
				t.Errorf("%s: the session is still open", name)
			}
		})
	}
}
