package kafka

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// testOptions are options of every kind.
func testOptions() options {
	t := tool{greedy: true, old: map[string]string{"broker-list": "bootstrap-server"}, options: func(f *pflag.FlagSet) {
		f.Bool("list", false, "")
		f.Bool("describe", false, "")
		f.StringArray("group", nil, "")
		f.Int32("partitions", 0, "")
		f.String("state", "", "")
		f.StringSlice("delete-config", nil, "")
		optional(f, "state", "all")
	}}
	return t.newOptions()
}

func TestOptionsAreParsedAsInJavasTools(t *testing.T) {
	for line, want := range map[string]string{
		"--list --group a --group=b":  "group=[a,b] list=true",
		"-list -group a":              "group=[a] list=true",
		"--group --list":              "group=[--list]",
		"--group= a":                  "group=[a]",
		"--list --state stable,empty": "list=true state=stable,empty",
		"--state --list":              "list=true state=all",
		"--list=yes loose words":      "list=true",
		"--boot h:1":                  "bootstrap-server=h:1",
		"--broker-list h:1":           "bootstrap-server=h:1",
		"--group a=1 b=2 --list c":    "group=[a=1,b=2] list=true",
		"--delete-config a,b":         "delete-config=[a,b]",
		"--list -- --describe":        "list=true",
	} {
		o := testOptions()
		bad, err := o.parse(strings.Fields(line))
		var got []string
		o.flags.Visit(func(f *pflag.Flag) { got = append(got, f.Name+"="+f.Value.String()) })
		if bad != nil || err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: %q, want %q; %v, %v", line, got, want, bad, err)
		}
	}
}

func TestCommandLinesThatCannotBeParsedAreRefusedInJavasWords(t *testing.T) {
	for line, want := range map[string]string{
		"--nope":                        "nope is not a recognized option",
		"--list --group":                "Option group requires an argument",
		"--partitions six":              "Cannot parse argument 'six' of option partitions",
		"--partitions 1 --partitions 2": "Found multiple arguments for option partitions, but you asked for only one",
		"-l":                            "l is not a recognized option",
	} {
		bad, err := testOptions().parse(strings.Fields(line))
		if got := cmp.Or(err, bad); got == nil || got.Error() != want {
			t.Errorf("%s: %v, want %q", line, got, want)
		}
	}
}

func TestFilesOfPropertiesAreReadAsJavaReadsThem(t *testing.T) {
	file := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(file, []byte("# c\n! c\na=1\nb : 2\nc 3\n  d.e = x=y \nlong=one,\\\n   two\nu=\\u00e4\\t\\\\\nempty=\nbare\nk\\=ey=v\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := new(run).properties(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"a": "1", "b": "2", "c": "3", "d.e": "x=y ", "long": "one,two", "u": "ä\t\\", "empty": "", "bare": "", "k=ey": "v"}
	if len(got) != len(want) {
		t.Errorf("%q, want %q", got, want)
	}
	for k, v := range want {
		if got[k] != v {
			t.Errorf("%s is %q, want %q", k, got[k], v)
		}
	}
}
