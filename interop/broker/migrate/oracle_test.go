//go:build unix

package main

import (
	"strings"
	"testing"
)

func onePartition(values string) history { return history{"t 0": strings.Fields(values)} }

func TestOnlyEachRecordOnceAndInOrderIsTheSame(t *testing.T) {
	const written = "1 2 3"
	for _, read := range []string{written, "1 2", "1 3", "1 2 2 3", "1 2 3 3", "2 1 3"} {
		if err := same("it", onePartition(read), onePartition(written)); (err == nil) != (read == written) {
			t.Errorf("%s: %v", read, err)
		}
	}
}

func TestTotalsMustCountEachPaymentOnce(t *testing.T) {
	for totals, right := range map[string]bool{
		"1:1:1 1:2:19":        true,
		"1:1:1":               false, // lost
		"1:1:1 1:2:19 1:3:37": false, // added twice
		"1:1:1 1:1:1 1:2:19":  false, // reported twice
		"1:1:1 1:1:18":        false, // the state was lost
	} {
		if err := addsUp("it", onePartition(totals), onePartition("1 18")); (err == nil) != right {
			t.Errorf("%s: %v", totals, err)
		}
	}
}
