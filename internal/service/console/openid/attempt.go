package openid

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// AttemptLifetime is how long a user may take to log in at the provider.
const AttemptLifetime = 15 * time.Minute

// attempt is a login that has begun. Its values are derived from the console's key, the browser's secret and an id,
// so strangers who begin logins take no memory, and each tab can have its own.
type attempt struct{ state, nonce, verifier string }

func newAttempt(key, secret string, now time.Time) attempt {
	return deriveAttempt(key, secret, fmt.Sprintf("%d-%s", now.Unix(), rand.Text()))
}

// resumeAttempt returns the attempt with a state, if the browser with that secret has begun it recently.
func resumeAttempt(key, secret, state string, now time.Time) (attempt, error) {
	id, _, _ := strings.Cut(state, ".")
	a := deriveAttempt(key, secret, id)
	if !hmac.Equal([]byte(a.state), []byte(state)) {
		return attempt{}, invalid("its state is unknown: it did not begin in this browser, it is too old, "+
			"or the console has restarted", tryAgain)
	}

	seconds, _, _ := strings.Cut(id, "-")
	began, _ := strconv.ParseInt(seconds, 10, 64) // newAttempt has written it
	if now.Sub(time.Unix(began, 0)) > AttemptLifetime {
		return attempt{}, invalid("it has taken too long", tryAgain)
	}
	return a, nil
}

func deriveAttempt(key, secret, id string) attempt {
	derive := func(purpose string) string {
		mac := hmac.New(sha256.New, []byte(key))
		fmt.Fprintf(mac, "%q %q %q", purpose, secret, id)
		return base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
	}

	return attempt{state: id + "." + derive("state"), nonce: derive("nonce"), verifier: derive("verifier")}
}
