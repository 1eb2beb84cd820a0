package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/kafka/member"
)

// newMember returns a member whose leader tells each member its own metadata and the size of the group.
func newMember(t *testing.T, broker *klamm.Broker, clientID, protocol string) *member.Classic {
	cl, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()), kgo.Dialer(broker.Dialer()), kgo.ClientID(clientID))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)

	return member.NewClassic(cl, member.Options{
		Group:            "g",
		ProtocolType:     "test",
		Protocol:         protocol,
		SessionTimeout:   time.Minute,
		RebalanceTimeout: time.Minute,
		Assign: func(_ context.Context, members []member.Peer) (map[string][]byte, error) {
			all := map[string][]byte{}
			for _, peer := range members {
				all[peer.ID] = fmt.Appendf(nil, "%s of %d", peer.Metadata, len(members))
			}
			return all, nil
		},
	})
}

func join(t *testing.T, m *member.Classic, metadata, want string) {
	t.Helper()
	joined, err := m.Join(t.Context(), []byte(metadata))
	for member.MustRejoin(err) {
		joined, err = m.Join(t.Context(), []byte(metadata))
	}

	if _, generation := m.Identity(); err != nil || string(joined.Assignment) != want || generation != joined.Generation {
		t.Errorf("got %q in generation %d and %d, %v; want %q", joined.Assignment, joined.Generation, generation, err, want)
	}
}

func TestMembersJoinLeaveAndReplaceTheirPredecessors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		broker, err := klamm.Start(context.Background(), klamm.Options{DialerOnly: true})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = broker.Close() })

		expect := func(what string, got, want error) {
			t.Helper()
			if !errors.Is(got, want) {
				t.Fatalf("%s: got %v, want %v", what, got, want)
			}
		}

		a := newMember(t, broker, "a", "v1")
		join(t, a, "a", "a of 1")
		expect("a heartbeat", a.Heartbeat(ctx), nil)

		_, err = newMember(t, broker, "stranger", "v2").Join(ctx, nil)
		expect("another protocol", err, kerr.InconsistentGroupProtocol)

		b := newMember(t, broker, "b", "v1")
		var wg sync.WaitGroup
		wg.Go(func() { join(t, b, "b", "b of 2") })
		time.Sleep(time.Second)
		expect("a heartbeat while b joins", a.Heartbeat(ctx), kerr.RebalanceInProgress)
		join(t, a, "a", "a of 2")
		wg.Wait()

		expect("removing b", newMember(t, broker, "b", "v1").RemovePredecessor(ctx, "b"), nil)
		expect("a heartbeat of b", b.Heartbeat(ctx), kerr.UnknownMemberID)

		// Without waiting for a's session to expire.
		began := time.Now()
		expect("leaving", a.Leave(ctx), nil)
		b.Reset()
		join(t, b, "b", "b of 1")
		if took := time.Since(began); took > 30*time.Second {
			t.Errorf("joining took %s", took)
		}
	})
}
