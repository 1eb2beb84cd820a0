package errclass

import (
	"crypto/tls"
	"fmt"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestWrappedErrorsKeepTheirClass(t *testing.T) {
	for _, c := range []struct {
		err                  error
		permanent, transient bool
	}{
		{err: kerr.PolicyViolation, permanent: true},
		{err: kerr.TopicAuthorizationFailed, permanent: true},
		{err: kerr.NotLeaderForPartition, transient: true},
		{err: kerr.UnknownTopicOrPartition, transient: true},
		{err: io.EOF, transient: true},
		{err: kerr.ProducerFenced},
		{err: &tls.CertificateVerificationError{Err: io.EOF}},
	} {
		err := fmt.Errorf("write: %w", c.err)
		if IsPermanent(err) != c.permanent || IsTransient(err) != c.transient {
			t.Errorf("%v: permanent is %t, and transient is %t", err, IsPermanent(err), IsTransient(err))
		}
	}

	if IsPermanent(nil) || IsTransient(nil) {
		t.Error("nil has a class")
	}
}

func TestNoPermanentErrorIsTransient(t *testing.T) {
	for _, err := range permanent {
		if IsTransient(err) {
			t.Errorf("%v is in both classes", err)
		}
	}
}
