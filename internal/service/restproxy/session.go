package restproxy

import (
	"context"
	"math"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// sessionIdleTime is how long a session stays connected after its last request.
	sessionIdleTime = time.Minute
	// metadataAge is how long a client may take to notice new partitions and topics.
	metadataAge = 10 * time.Second
	// offerTimeout limits what a first write waits in addition to its own timeout. If the topic is missing then, the second try
	// creates it.
	offerTimeout = 2 * time.Second
)

// sessions has a connection for each login in use. It is safe for concurrent use.
type sessions struct {
	memory *budget.Pool
	open   sync.WaitGroup // sessions that are not disconnected yet

	mu            sync.Mutex // guards byCredentials, and the sessions' counts
	byCredentials map[string]*session
}

// session has the clients that the requests with the same login share.
type session struct {
	client    *client.Client
	producer  *client.Client
	written   sync.Map // has the names of the topics that offer has found
	windows   sync.Map // has the time at which requireWindow has last found a topic's window
	clusterID atomic.Pointer[string]
	schemas   atomic.Pointer[schemas]
	keyCodecs keyCodecs

	pool        *sessions
	credentials string
	account     *budget.Account
	idle        *time.Timer
	requests    int
	retired     bool
}

func newSessions(memory *budget.Pool) *sessions {
	return &sessions{memory: memory, byCredentials: map[string]*session{}}
}

// acquire returns the session of a user. The caller must release it soon.
func (p *sessions) acquire(ctx context.Context, u user) (*session, error) {
	p.mu.Lock()
	s := p.byCredentials[u.credentials]
	if s != nil {
		s.requests++
	}
	p.mu.Unlock()
	if s != nil {
		return s, nil
	}

	s, err := p.connect(ctx, u)
	if err != nil {
		return nil, err
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	s.idle = time.AfterFunc(sessionIdleTime, s.retire)
	if p.byCredentials[u.credentials] == nil {
		p.byCredentials[u.credentials] = s
	} else { // another request was faster
		s.retired = true
	}
	return s, nil
}

func (p *sessions) connect(ctx context.Context, u user) (*session, error) {
	account := p.memory.Open()
	if err := account.Charge("a connection to the brokers", clientBytes); err != nil {
		return nil, err
	}

	cl, err := u.config.Connect(ctx)
	if err != nil {
		account.Close()
		return nil, err
	}

	producer, err := u.config.Connect(ctx,
		records.FixedPartitioner(),
		kgo.MetadataMaxAge(metadataAge),
		kgo.MaxBufferedRecords(math.MaxInt32), // the budget limits them
		kgo.MaxBufferedBytes(0),
	)
	if err != nil {
		cl.Close()
		account.Close()
		return nil, err
	}

	p.open.Add(1)
	return &session{client: cl, producer: producer, pool: p, credentials: u.credentials, account: account, requests: 1}, nil
}

// close disconnects all sessions. No request may be in progress.
func (p *sessions) close() {
	p.mu.Lock()
	var all []*session
	for _, s := range p.byCredentials {
		all = append(all, s)
	}
	p.mu.Unlock()

	for _, s := range all {
		s.retire()
	}
	p.open.Wait()
}

func (s *session) release() {
	s.pool.mu.Lock()
	s.requests--
	unused := s.requests == 0
	retired := s.retired
	if unused && !retired {
		s.idle.Reset(sessionIdleTime)
	}
	s.pool.mu.Unlock()

	if unused && retired {
		s.disconnect()
	}
}

// retire makes later requests connect again. The session ends with its last request.
func (s *session) retire() {
	s.pool.mu.Lock()
	unused := s.requests == 0 && !s.retired
	if !s.retired {
		s.retired = true
		delete(s.pool.byCredentials, s.credentials)
	}
	s.pool.mu.Unlock()

	if unused {
		s.disconnect()
	}
}

func (s *session) disconnect() {
	s.idle.Stop()
	s.producer.Close()
	s.client.Close()
	s.account.Close()
	s.pool.open.Done()
}

// offer lets the brokers create a topic before the session's first write to it, if they create topics on first use. The write
// reports any error.
//
// The producer must not do that itself. It keeps asking about every topic that it has written to, and so would bring a deleted
// one back.
func (s *session) offer(ctx context.Context, topic string) {
	if _, found := s.written.Load(topic); found {
		return
	}

	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	request.AllowAutoTopicCreation = true

	ctx, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	response, err := request.RequestWith(ctx, s.client)
	if err == nil && len(response.Topics) == 1 && response.Topics[0].ErrorCode == 0 {
		s.written.Store(strings.Clone(topic), true)
	}
}

// cluster returns the id of the cluster.
func (s *session) cluster(ctx context.Context) (string, error) {
	if id := s.clusterID.Load(); id != nil {
		return *id, nil
	}

	metadata, err := s.client.Admin.BrokerMetadata(ctx)
	if err != nil {
		return "", err
	}
	if metadata.Cluster == "" {
		return "", refuse(http.StatusServiceUnavailable, "the brokers report no cluster id; use POST /topics/TOPIC")
	}

	s.clusterID.Store(&metadata.Cluster)
	return metadata.Cluster, nil
}
