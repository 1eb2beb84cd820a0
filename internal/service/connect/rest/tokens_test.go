package rest

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/service/access"
)

func tokensWith(secret string) *tokens {
	return newTokens(nil, func(context.Context) (string, string, error) { return secret, "salt", nil })
}

func TestATokenEndsAfterItsLifetimeAndOnlyWorksInItsCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		issuer := tokensWith("secret")
		token, err := issuer.seal(t.Context(), "ann", "a:b")
		if err != nil {
			t.Fatal(err)
		}

		if _, _, err := tokensWith("").open(t.Context(), token); !errors.Is(err, access.ErrRejected) {
			t.Errorf("without the secret: got %v", err)
		}

		time.Sleep(tokenLifetime - time.Second)
		if name, password, err := issuer.open(t.Context(), token); name != "ann" || password != "a:b" {
			t.Errorf("got %q, %q, %v", name, password, err)
		}

		time.Sleep(time.Second)
		if _, _, err := issuer.open(t.Context(), token); !errors.Is(err, access.ErrRejected) {
			t.Errorf("after its lifetime: got %v", err)
		}
	})
}

func FuzzOnlyAnIssuedTokenOpens(f *testing.F) {
	issuer := tokensWith("")
	for _, seed := range []string{"", tokenMark, tokenMark + "AAAA", tokenMark + "=\n"} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, token string) {
		if _, _, err := issuer.open(t.Context(), token); !errors.Is(err, access.ErrRejected) {
			t.Errorf("got %v", err)
		}
	})
}
