package acls

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/security/auth"
)

// RightsCheck returns a check that asks the cluster for the client's rights. It keeps the answers, so it suits one request
// of a user.
func RightsCheck(cl *client.Client) client.RightsCheck {
	known := &knownRights{client: cl, lacks: map[auth.Right]bool{}}
	return known.lacking
}

// knownRights remembers the answers of Lacking.
type knownRights struct {
	client *client.Client

	mu    sync.Mutex // guards lacks
	lacks map[auth.Right]bool

	// operations has a bit for each right to each topic that the client may describe, once that was asked for.
	operations atomic.Pointer[map[string]int32]
}

func (k *knownRights) lacking(ctx context.Context, rights []auth.Right) []auth.Right {
	k.mu.Lock()
	unknown := slices.DeleteFunc(slices.Clone(rights), func(r auth.Right) bool {
		_, isKnown := k.lacks[r]
		return isKnown
	})
	k.mu.Unlock()

	// Without an answer the request is sent, and reports the outage itself.
	lacking, _ := k.ask(ctx, unknown)

	k.mu.Lock()
	defer k.mu.Unlock()

	for _, r := range unknown {
		if _, isKnown := k.lacks[r]; !isKnown { // another goroutine may have had an answer meanwhile
			k.lacks[r] = false
		}
	}
	for _, r := range lacking {
		k.lacks[r] = true
	}
	return slices.DeleteFunc(slices.Clone(rights), func(r auth.Right) bool { return !k.lacks[r] })
}

// Lacking returns those of some rights that the client is known to lack. Unlike [Lacks], it never names a resource to a
// broker that could refuse it. So Apache Kafka tells only about the cluster, and about topics that the client may describe.
func Lacking(ctx context.Context, cl *client.Client, rights []auth.Right) ([]auth.Right, error) {
	return (&knownRights{client: cl}).ask(ctx, rights)
}

func (k *knownRights) ask(ctx context.Context, rights []auth.Right) (lacking []auth.Right, err error) {
	// The list of all topics takes one request, where questions would take many.
	const fewQuestions = 4
	if len(rights) > fewQuestions*auth.MaxRights {
		if lacking, rights, err = k.judgeByTopicList(ctx, rights); err != nil {
			return nil, err
		}
	}

	for asked := range slices.Chunk(rights, auth.MaxRights) {
		question, _ := json.Marshal(asked) // numbers and strings
		self, err := identify(ctx, k.client, question)
		if err != nil {
			return nil, err
		}

		if len(self.Allowed) != len(asked) {
			more, err := k.lackingOperations(ctx, rights)
			return append(lacking, more...), err
		}

		for i, isAllowed := range self.Allowed {
			if !isAllowed {
				lacking = append(lacking, asked[i])
			}
		}
	}
	return lacking, nil
}

// lackingOperations is ask for brokers that answer no questions.
func (k *knownRights) lackingOperations(ctx context.Context, rights []auth.Right) ([]auth.Right, error) {
	lacking, rest, err := k.judgeByTopicList(ctx, rights)
	for _, r := range rest {
		if r.Resource != auth.Cluster {
			continue
		}

		lacks, err := lacksOperation(ctx, k.client, []auth.Right{r})
		if err != nil {
			return nil, err
		}
		if lacks {
			lacking = append(lacking, r)
		}
	}
	return lacking, err
}

// judgeByTopicList decides on the rights to those topics that the client may describe, and returns the others as the rest.
func (k *knownRights) judgeByTopicList(ctx context.Context, rights []auth.Right) (lacking, rest []auth.Right, err error) {
	if !slices.ContainsFunc(rights, func(r auth.Right) bool { return r.Resource == auth.Topic }) {
		return nil, rights, nil
	}

	operations, err := k.topicOperations(ctx)
	if err != nil {
		return nil, nil, err
	}

	for _, r := range rights {
		switch bits, isListed := operations[r.Name]; {
		case r.Resource != auth.Topic || !isListed || bits == unreported:
			rest = append(rest, r)
		case bits&(1<<r.Operation) == 0:
			lacking = append(lacking, r)
		}
	}
	return lacking, rest, nil
}

func (k *knownRights) topicOperations(ctx context.Context) (map[string]int32, error) {
	if known := k.operations.Load(); known != nil {
		return *known, nil
	}

	q := kmsg.NewPtrMetadataRequest()
	q.IncludeTopicAuthorizedOperations = true
	a, err := q.RequestWith(ctx, k.client)
	if err != nil {
		return nil, err
	}

	operations := make(map[string]int32, len(a.Topics))
	for _, t := range a.Topics {
		operations[client.Deref(t.Topic)] = t.AuthorizedOperations
	}
	k.operations.Store(&operations)
	return operations, nil
}
