package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/examples/internal/demo"
)

func TestEveryBidArrives(t *testing.T) {
	output := demo.Test(t, run)("The auction is over")
	bids := func(verb string) []string {
		var found []string
		for _, match := range regexp.MustCompile(verb+` (item .*)`).FindAllStringSubmatch(output, -1) {
			found = append(found, match[1])
		}
		slices.Sort(found)
		return found
	}
	if sent := bids("sent"); len(sent) != bidders*bidsEach || !slices.Equal(sent, bids("received")) {
		t.Errorf("the bids that were sent and received differ:\n%s", output)
	}
	for language, verb := range map[string]string{"Ruby": "sent", "Java": "received"} {
		t.Run(language, func(t *testing.T) {
			if reason := regexp.MustCompile("Skipping " + language + ".*").FindString(output); reason != "" {
				t.Skip(reason)
			}
			if strings.Count(output, language+" "+verb) != bidders*bidsEach {
				t.Errorf("%s has not %s all bids:\n%s", language, verb, output)
			}
		})
	}
}
