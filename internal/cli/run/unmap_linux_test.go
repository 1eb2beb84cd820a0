package run

import (
	"slices"
	"testing"
)

func TestOnlyUnchangedPagesOfTheBinaryAreUnmapped(t *testing.T) {
	entry := func(head, anonymous, swap string) string {
		return head + "\nRss: 8 kB\nAnonymous: " + anonymous + " kB\nSwap: " + swap + " kB\nVmFlags: rd mr\n"
	}
	smaps := entry("1000-2000 r-xp 00000000 fe:00 7 /opt/my apps/klamm", "0", "0") +
		entry("2000-3000 r--p 00001000 fe:00 7 /opt/my apps/klamm", "4", "0") +
		entry("3000-4000 r--p 00002000 fe:00 7 /opt/my apps/klamm", "0", "4") +
		entry("4000-5000 rw-p 00003000 fe:00 7 /opt/my apps/klamm", "0", "0") +
		entry("5000-6000 r--p 00000000 fe:00 8 /opt/other", "0", "0") +
		entry("6000-7000 r--p 00000000 00:00 0", "0", "0")

	if got := unchangedMappings(smaps, "/opt/my apps/klamm"); !slices.Equal(got, []mapping{{0x1000, 0x2000}}) {
		t.Errorf("the mappings are %x", got)
	}
}
