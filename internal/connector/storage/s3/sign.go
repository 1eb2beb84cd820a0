package s3

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

// sign adds AWS's Signature Version 4, over all headers. The request's path and query must be in their canonical form.
func sign(q *http.Request, credentials Credentials, region string, now time.Time) {
	timestamp := now.UTC().Format("20060102T150405Z")
	payload := cmp.Or(q.Header.Get("X-Amz-Content-Sha256"), "UNSIGNED-PAYLOAD")
	q.Header.Set("X-Amz-Date", timestamp)
	q.Header.Set("X-Amz-Content-Sha256", payload)
	if credentials.SessionToken != "" {
		q.Header.Set("X-Amz-Security-Token", credentials.SessionToken)
	}
	headers := map[string]string{"host": q.Host}
	for name := range q.Header {
		headers[strings.ToLower(name)] = strings.Join(strings.Fields(q.Header.Get(name)), " ")
	}
	names := slices.Sorted(maps.Keys(headers))
	canonical := []string{q.Method, q.URL.EscapedPath(), q.URL.RawQuery}
	for _, name := range names {
		canonical = append(canonical, name+":"+headers[name])
	}
	signed := strings.Join(names, ";")
	digest := sha256.Sum256([]byte(strings.Join(append(canonical, "", signed, payload), "\n")))

	scope := []string{timestamp[:8], region, "s3", "aws4_request"}
	text := strings.Join([]string{"AWS4-HMAC-SHA256", timestamp, strings.Join(scope, "/"), hex.EncodeToString(digest[:])}, "\n")
	// Each part of the scope derives a key from the one before, and the last key signs the text.
	sum := []byte("AWS4" + credentials.SecretAccessKey)
	for _, part := range append(slices.Clone(scope), text) {
		mac := hmac.New(sha256.New, sum)
		mac.Write([]byte(part))
		sum = mac.Sum(nil)
	}
	q.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%x",
		credentials.AccessKeyID, strings.Join(scope, "/"), signed, sum))
}

// Endpoint returns the URL of an AWS service, such as s3, in a region.
func Endpoint(service, region string) string {
	if strings.HasPrefix(region, "cn-") {
		return "https://" + service + "." + region + ".amazonaws.com.cn"
	}
	return "https://" + service + "." + region + ".amazonaws.com"
}
