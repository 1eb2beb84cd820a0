package health

import (
	"context"
	"crypto/x509"
	"fmt"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
)

// expiryNotice is how long before a certificate expires the check warns. A node's log begins to warn at the same time.
const expiryNotice = 30 * 24 * time.Hour

// checkCertificates looks for brokers whose certificates expire soon. It returns nothing if there are none. Brokers that do not
// answer are left to checkBrokers.
func (s *Cluster) checkCertificates(ctx context.Context, cl *client.Client) []Result {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	return s.expiringCertificates(ctx, cl)
}

// expiringCertificates is checkCertificates without a time limit.
func (s *Cluster) expiringCertificates(ctx context.Context, cl *client.Client) []Result {
	certificates := make([]*x509.Certificate, len(s.Members))
	var dials sync.WaitGroup
	for i, m := range s.Members {
		if !m.Fenced {
			dials.Go(func() { certificates[i], _ = cl.Config.FirstToExpire(ctx, m.Addr()) })
		}
	}
	dials.Wait()
	first, count, now := -1, 0, cl.Now()
	for i, c := range certificates {
		if c == nil || c.NotAfter.Sub(now) >= expiryNotice {
			continue
		}
		count++
		if first < 0 || c.NotAfter.Before(certificates[first].NotAfter) {
			first = i
		}
	}
	if first < 0 {
		return nil
	}
	c, verb := certificates[first], "expires"
	if c.NotAfter.Before(now) {
		verb = "expired"
	}
	detail := fmt.Sprintf("the certificate %s of broker %d %s on %s", c.Subject, s.Members[first].ID, verb, c.NotAfter.UTC().Format("2006-01-02 15:04 UTC"))
	if count > 1 {
		detail += fmt.Sprintf("; %s in all need a new one", humanize.Count(count, "broker"))
	}
	return []Result{{"certificates", StatusWarning, detail, "renew the certificate in the broker's ssl.keystore.location"}}
}
