package access

import (
	"context"
	"errors"
	"time"

	"github.com/klamm/klamm/internal/client"
)

// watchInterval is how often a session checks its login. With CacheTime, it bounds how long a deleted user stays logged in.
const watchInterval = 5 * time.Second

// ErrLoginEnded is the cause of a context from Watch.
var ErrLoginEnded = errors.New("the cluster no longer accepts the login of this session: " +
	"the user was deleted, the password has changed, or the token has expired; log in again")

// Watch returns a context that ends once the cluster rejects the credentials of a session. authenticate checks them again. While
// no broker answers, the session continues. The caller must call stop.
func Watch(authenticate func(context.Context) (*Caller, error)) (login context.Context, stop func()) {
	login, cancel := context.WithCancelCause(context.Background())
	done := make(chan struct{})

	go func() {
		defer close(done)

		for client.Sleep(login, watchInterval) {
			if _, err := authenticate(login); errors.Is(err, ErrRejected) {
				cancel(ErrLoginEnded)
			}
		}
	}()

	return login, func() {
		cancel(nil)
		<-done
	}
}
