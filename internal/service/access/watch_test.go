package access

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestASessionOutlivesAnOutageButNotItsLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outage := time.Now().Add(time.Hour)
		deletion := outage.Add(time.Hour)

		login, stop := Watch(func(context.Context) (*Caller, error) {
			switch now := time.Now(); {
			case now.Before(outage):
				return &Caller{}, nil
			case now.Before(deletion.Add(CacheTime)): // the longest that Logins can take to notice
				return nil, errors.New("no broker answers")
			}
			return nil, ErrRejected
		})
		defer stop()

		<-login.Done()
		if after := time.Since(deletion); after < 0 || after > time.Minute || !errors.Is(context.Cause(login), ErrLoginEnded) {
			t.Errorf("the session has ended %v after the deletion: %v", after, context.Cause(login))
		}
	})
}
