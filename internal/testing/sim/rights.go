package sim

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	sasl "github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/security/scram"
	"github.com/klamm/klamm/internal/testing/sim/history"
)

const (
	// guarded is a topic that clients who log in need a permission for.
	guarded = "guarded"
	// administrators is how many clients change what others may do, and visitors how many try what they may.
	administrators, visitors = 2, 2
	// spreading is how long all brokers of a healthy cluster may take to learn of a change.
	spreading = time.Second
)

// rights are users, delegation tokens and client ids whose rights change while a cluster suffers faults.
type rights struct {
	mu       sync.Mutex // guards subjects
	subjects []*subject
}

func (s *rights) add(x *subject) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.subjects = append(s.subjects, x)
}

// all returns the subjects so far.
func (s *rights) all() []*subject {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.subjects)
}

// subject has a life of stages, and each but the first begins with a change. It gets nothing twice. So a request that was thought to be
// lost, and arrives late, can only undo changes that were made after it; those are not made then.
type subject struct {
	name   string
	token  bool         // it is a delegation token, whose id is in login
	login  string       // the name with which it logs in; "" for a client id without a login
	asks   kmsg.Request // what it is allowed to do, or not
	stages []stage
	last   int // the stage that it has reached; belongs to its administrator, and later to the survey
}

// stage is what a subject may do after a change.
type stage struct {
	change   kmsg.Request
	creates  bool
	password string // "" if it cannot log in
	may      bool
}

// in returns the stages for which holds is true.
func (s *subject) in(holds func(stage) bool) (all []int) {
	for i, x := range s.stages {
		if holds(x) {
			all = append(all, i)
		}
	}
	return all
}

// passwords returns all that the subject has at some time.
func (s *subject) passwords() (all []string) {
	for _, x := range s.stages {
		if x.password != "" && !slices.Contains(all, x.password) {
			all = append(all, x.password)
		}
	}
	return all
}

// then adds a stage.
func (s *subject) then(x stage) { s.stages = append(s.stages, x) }

// root may do everything.
func root() *subject {
	return &subject{name: "root", login: "root", asks: write(100), stages: []stage{{may: true}, {change: setPassword("root", "root"), creates: true, password: "root", may: true}}}
}

// newUser returns a user that gets and loses passwords and permissions in random order.
func newUser(name string, r *rand.Rand) *subject {
	s := &subject{name: name, login: name, asks: write(100), stages: []stage{{}}}
	entry := kmsg.CreateACLsRequestCreation{ResourceType: kmsg.ACLResourceTypeTopic, Principal: "User:" + name, Host: "*", Operation: kmsg.ACLOperationWrite, PermissionType: kmsg.ACLPermissionTypeAllow}
	if r.IntN(2) == 0 {
		s.asks, entry.Operation = fetch(), kmsg.ACLOperationRead
	}
	entries := [3]kmsg.CreateACLsRequestCreation{entry, entry, entry}
	entries[0].ResourceName, entries[0].ResourcePatternType = guarded, kmsg.ACLResourcePatternTypeLiteral
	entries[1].ResourceName, entries[1].ResourcePatternType = guarded[:3], kmsg.ACLResourcePatternTypePrefixed
	entries[2].ResourceName, entries[2].ResourcePatternType, entries[2].PermissionType = "*", kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLPermissionTypeDeny
	var there, gone [len(entries)]bool
	forgotten := false
	for len(s.stages) < 8 {
		x := s.stages[len(s.stages)-1]
		i := r.IntN(len(entries) + 2)
		switch {
		case i < len(entries) && !there[i] && !gone[i]:
			there[i], x.creates, x.change = true, true, &kmsg.CreateACLsRequest{Creations: entries[i : i+1]}
		case i < len(entries) && there[i]:
			e := entries[i]
			there[i], gone[i], x.creates = false, true, false
			x.change = &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{ResourceType: e.ResourceType, ResourceName: &e.ResourceName, ResourcePatternType: e.ResourcePatternType,
				Principal: &e.Principal, Host: &e.Host, Operation: e.Operation, PermissionType: e.PermissionType}}}
		case i == len(entries) && !forgotten:
			x.creates, x.password = true, fmt.Sprintf("%s-%d", name, len(s.stages))
			x.change = setPassword(name, x.password)
		case i > len(entries) && x.password != "" && r.IntN(2) == 0:
			forgotten, x.creates, x.password = true, false, ""
			x.change = &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: name, Mechanism: int8(scram.SHA256)}}}
		default:
			continue
		}
		x.may = (there[0] || there[1]) && !there[2]
		s.then(x)
	}
	return s
}

// newClient returns a client id that has a quota for a while. It may write without a pause while it has none.
func newClient(name string) *subject {
	change := func(remove bool) kmsg.Request {
		return &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: &name}},
			Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 10, Remove: remove}}}}}
	}
	return &subject{name: name, asks: write(1000), stages: []stage{{may: true}, {change: change(false), creates: true}, {change: change(true), may: true}}}
}

// newToken returns a delegation token of root. Its id and password are known once it was created.
func newToken(name string) *subject {
	create := kmsg.NewPtrCreateDelegationTokenRequest()
	create.MaxLifetimeMillis = -1
	return &subject{name: name, token: true, asks: write(100), stages: []stage{{may: true}, {change: create, may: true}, {may: true}}}
}

// setPassword returns a request that gives a user another password.
func setPassword(name, password string) kmsg.Request {
	salt := scram.NewSalt()
	salted, err := scram.SHA256.Salted(password, salt, scram.LeastIterations)
	if err != nil {
		panic(err)
	}
	return &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: name, Mechanism: int8(scram.SHA256), Iterations: scram.LeastIterations, Salt: salt, SaltedPassword: salted}}}
}

// write returns a request that writes a record of n bytes to the guarded topic.
func write(n int) kmsg.Request {
	b := record.NewBuilder(nil, record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch})
	b.Append(time.Now().UnixMilli(), nil, make([]byte, n))
	batch, err := b.Finish()
	if err != nil {
		panic(err)
	}
	return &kmsg.ProduceRequest{Acks: 1, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{{Topic: guarded, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: slices.Clone(batch)}}}}}
}

// fetch returns a request that reads from the guarded topic.
func fetch() kmsg.Request {
	q, t, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
	q.MaxBytes, t.Topic, p.PartitionMaxBytes = 1000, guarded, 1000
	t.Partitions = append(t.Partitions, p)
	q.Topics = append(q.Topics, t)
	return q
}

// refused reports whether a response says that the client lacks a permission, or has to pause.
func refused(a kmsg.Response) bool {
	denied := kerr.TopicAuthorizationFailed.Code
	switch a := a.(type) {
	case *kmsg.ProduceResponse:
		return a.ThrottleMillis > 0 || len(a.Topics) > 0 && a.Topics[0].Partitions[0].ErrorCode == denied
	case *kmsg.FetchResponse:
		return len(a.Topics) > 0 && a.Topics[0].Partitions[0].ErrorCode == denied
	}
	panic(fmt.Sprintf("%T", a))
}

// changed returns the error in the response to a change. What a change removes may be gone already, because an earlier attempt arrived.
func changed(a kmsg.Response) error {
	e := int16(0)
	switch a := a.(type) {
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		if e = a.Results[0].ErrorCode; e == kerr.ResourceNotFound.Code {
			return nil
		}
	case *kmsg.CreateACLsResponse:
		e = a.Results[0].ErrorCode
	case *kmsg.DeleteACLsResponse:
		e = a.Results[0].ErrorCode
	case *kmsg.AlterClientQuotasResponse:
		e = a.Entries[0].ErrorCode
	case *kmsg.CreateDelegationTokenResponse:
		e = a.ErrorCode
	case *kmsg.ExpireDelegationTokenResponse:
		if e = a.ErrorCode; e == kerr.DelegationTokenNotFound.Code {
			return nil
		}
	}
	return kerr.ErrorForCode(e)
}

// nodeOptions returns the options of a client that talks to a single node. It logs in if login is set.
func (l *load) nodeOptions(m *Machine, login, password string, token bool) []kgo.Opt {
	opts := []kgo.Opt{kgo.MaxVersions(kversion.V2_8_0()), kgo.SeedBrokers(m.Name + ":9092")} // newer versions name topics by id
	if login != "" {
		opts = append(opts, kgo.SeedBrokers(m.Name+":9095"), kgo.SASL(sasl.Auth{User: login, Pass: password, IsToken: token}.AsSha256Mechanism()))
	}
	return opts
}

// administer changes what subjects may do until ctx ends, one after another.
func (l *load) administer(ctx, patience context.Context, process int, s *rights) {
	r := rand.New(rand.NewPCG(l.seed, uint64(process)))
	for i := 0; ctx.Err() == nil; i++ {
		var x *subject
		switch name := fmt.Sprintf("%d-%d", process, i); r.IntN(6) {
		case 0:
			x = newClient("client" + name)
		case 1:
			x = newToken("token" + name)
		default:
			x = newUser("user"+name, r)
		}
		if !x.token {
			s.add(x)
		}
		for sure := true; sure && x.last+1 < len(x.stages) && ctx.Err() == nil; {
			if sure = l.change(patience, process, x, r); x.token && x.last == 1 {
				s.add(x)
			}
			time.Sleep(time.Duration(r.IntN(2000)) * time.Millisecond)
		}
	}
}

// change begins the next stage of a subject: it tries until a broker acknowledges the change. It reports whether no earlier attempt can
// undo later changes.
func (l *load) change(ctx context.Context, process int, x *subject, r *rand.Rand) (sure bool) {
	next := &x.stages[x.last+1]
	o := history.Op{Process: process, F: "change", Type: history.Info, Start: l.now(), Changed: &history.Change{Subject: x.name, Stage: x.last + 1}}
	login := ""
	if x.token {
		login = "root"
	}
	for tries := 1; ctx.Err() == nil; tries++ {
		m := l.c.Machines[r.IntN(len(l.c.Machines))]
		cl := l.client(fmt.Sprintf("administrator%d", process), l.nodeOptions(m, login, "root", false)...)
		once, cancel := context.WithTimeout(ctx, 5*time.Second)
		a, err := cl.SeedBrokers()[0].Request(once, next.change)
		cancel()
		cl.Close()
		if err == nil {
			err = changed(a)
		}
		if err != nil {
			time.Sleep(100 * time.Millisecond)
			continue
		}
		if a, ok := a.(*kmsg.CreateDelegationTokenResponse); ok {
			x.login, next.password = a.TokenID, base64.StdEncoding.EncodeToString(a.HMAC)
			x.stages[x.last+2].change = &kmsg.ExpireDelegationTokenRequest{HMAC: a.HMAC, ExpiryPeriodMillis: -1}
		}
		o.Type, o.Changed.Broker = history.OK, m.ID
		l.note(o)
		x.last++
		return tries == 1 || !next.creates
	}
	l.note(o)
	return false
}

// visit tries what subjects may do until ctx ends.
func (l *load) visit(ctx context.Context, process int, s *rights) {
	r := rand.New(rand.NewPCG(l.seed, uint64(process)))
	for ctx.Err() == nil {
		all := s.all()
		if r.IntN(8) > 0 { // mostly those that change just now
			all = all[max(0, len(all)-2*administrators):]
		}
		x := all[r.IntN(len(all))]
		password := ""
		if passwords := x.passwords(); len(passwords) > 0 {
			password = passwords[r.IntN(len(passwords))]
		}
		l.try(ctx, process, x, l.c.Machines[r.IntN(len(l.c.Machines))], password, 1+r.IntN(3), time.Duration(r.IntN(1000))*time.Millisecond)
		time.Sleep(time.Duration(r.IntN(500)) * time.Millisecond)
	}
}

// try lets a subject do a few times what it may or may not do, on one connection to a broker. It reports whether there was an answer.
func (l *load) try(ctx context.Context, process int, x *subject, m *Machine, password string, times int, pause time.Duration) (answered bool) {
	cl := l.client(fmt.Sprintf("visitor%d", process), append(l.nodeOptions(m, x.login, password, x.token), kgo.ClientID(x.name))...)
	defer cl.Close()
	for i := range times {
		once, cancel := context.WithTimeout(ctx, 5*time.Second)
		o := history.Op{Process: process, F: "try", Type: history.OK, Start: l.now()}
		a, err := cl.SeedBrokers()[0].Request(once, x.asks)
		cancel()
		add := func(what string, done bool, right func(stage) bool) {
			o.Attempts = append(o.Attempts, history.Attempt{Subject: x.name, Broker: m.ID, What: what, Done: done, Stages: x.in(func(s stage) bool { return right(s) == done })})
		}
		known := func(s stage) bool { return s.password == password }
		if errors.Is(err, kerr.SaslAuthenticationFailed) {
			add("log in", false, known)
			l.note(o)
			return true
		}
		if err != nil {
			return answered
		}
		if x.login != "" && i == 0 {
			add("log in", true, known)
		}
		add("use "+guarded, !refused(a), func(s stage) bool { return s.may })
		l.note(o)
		if answered = true; x.login == "" { // it may have to pause for minutes
			return true
		}
		time.Sleep(pause)
	}
	return answered
}

// spread gives a healthy cluster the time that it may take until all brokers know what was changed.
func (r *run) spread() {
	o := history.Op{Process: 51, F: history.Spread, Type: history.OK, Start: r.load.now()}
	time.Sleep(spreading)
	r.load.note(o)
}

// survey tries at every broker what each subject may do at the end: with its last password, and with one that it had before.
func (r *run) survey() {
	r.spread()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var all sync.WaitGroup
	for i, m := range r.c.Running() {
		all.Go(func() {
			for _, x := range r.rights.all() {
				passwords := append(x.passwords(), "")
				if x.login != "" {
					passwords = passwords[:len(passwords)-1]
				}
				for _, password := range passwords[max(0, len(passwords)-2):] {
					for !r.load.try(ctx, 150+i, x, m, password, 1, 0) {
						if ctx.Err() != nil {
							r.load.note(history.Op{Process: 150 + i, F: "silent", Type: history.Info, Start: r.load.now(), Broker: m.ID})
							return
						}
						time.Sleep(100 * time.Millisecond)
					}
				}
			}
		})
	}
	all.Wait()
	if ctx.Err() != nil {
		r.problem("rights-unknown: a broker did not answer clients that log in within %s", patience)
	}
}
