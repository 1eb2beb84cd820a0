package users

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	login "github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/security/scram"
	"github.com/klamm/klamm/internal/security/team"
)

// Verdict says whether a password is a user's.
type Verdict int

// The verdicts.
const (
	// Unknown means that no listener in reach has one of the user's mechanisms.
	Unknown Verdict = iota
	Right
	Wrong
)

// Verifier compares passwords with the stored ones by logging in, because no request reads them. SCRAM does not send the
// password. Only one goroutine may use a Verifier.
type Verifier struct {
	cl *client.Client
	// listeners has, for each mechanism, the addresses of the listeners that have not failed yet.
	listeners map[string][][]string
}

// NewVerifier returns a Verifier for the client's own listener and the cluster's others. cluster may be nil.
func NewVerifier(cl *client.Client, cluster *team.Cluster) *Verifier {
	v := &Verifier{cl: cl, listeners: map[string][][]string{}}
	usesTLS, usesSASL := cl.Config.Protocol()
	if usesSASL {
		for _, mechanism := range New("").Mechanisms {
			v.listeners[mechanism] = [][]string{cl.Config.Brokers}
		}
	}

	for _, l := range client.Deref(cluster).Listeners {
		if l.TLS == usesTLS && len(l.Brokers) > 0 {
			v.listeners[l.Mechanism] = append(v.listeners[l.Mechanism], l.Brokers)
		}
	}
	return v
}

// Verify tries a password with each mechanism of a user. The error is that of ctx.
func (v *Verifier) Verify(ctx context.Context, u User, password string) (Verdict, error) {
	verdict := Unknown
	for _, mechanism := range u.Mechanisms {
		verdict = max(verdict, v.try(ctx, mechanism, login.Auth{User: u.Name, Pass: password}))
	}
	return verdict, ctx.Err()
}

// VerifiedLast orders mechanisms for SetPassword so that Verify notices if that is interrupted.
func (v *Verifier) VerifiedLast(mechanisms []string) []string {
	return slices.SortedStableFunc(slices.Values(mechanisms), func(x, y string) int {
		return len(v.listeners[x]) - len(v.listeners[y])
	})
}

func (v *Verifier) try(ctx context.Context, mechanism string, account login.Auth) Verdict {
	for len(v.listeners[mechanism]) > 0 {
		for _, address := range v.listeners[mechanism][0] {
			switch err := v.logIn(ctx, address, mechanism, account); {
			case err == nil:
				return Right
			case errors.Is(err, kerr.SaslAuthenticationFailed):
				return Wrong
			}
		}

		v.listeners[mechanism] = v.listeners[mechanism][1:]
	}
	return Unknown
}

func (v *Verifier) logIn(ctx context.Context, address, mechanism string, account login.Auth) error {
	dial, _, err := v.cl.Config.Transport()
	if err != nil {
		return err
	}

	method := account.AsSha512Mechanism()
	if mechanism == scram.SHA256.String() {
		method = account.AsSha256Mechanism()
	}
	probe, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.Dialer(dial), kgo.SASL(method),
		kgo.ClientID(v.cl.Config.Name), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer probe.Close()

	ctx, cancel := context.WithTimeout(ctx, v.cl.Timeout)
	defer cancel()
	return probe.Ping(ctx)
}
